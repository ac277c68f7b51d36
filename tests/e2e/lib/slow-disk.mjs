// Makes the disks of a cluster's nodes slow or lets them hang, by preloading slow-disk.c.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

export class SlowDisks {
  #dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-slow-disk-'));
  #library = path.join(this.#dir, 'slow-disk.so');

  constructor() {
    execFileSync('cc', ['-shared', '-fPIC', '-D_GNU_SOURCE', '-o', this.#library, path.join(import.meta.dirname, 'slow-disk.c')]);
  }

  // Call it for each node before it starts.
  attach(n) {
    n.env = {
      LD_PRELOAD: this.#library, SLOW_DISK: this.#link(n),
      ASAN_OPTIONS: `${process.env.ASAN_OPTIONS ?? ''}:verify_asan_link_order=0`,
    };
  }

  // @fault is "slow", "syncs" or "writes".
  set(n, fault) { fs.symlinkSync(fault, this.#link(n)); }
  heal(n) { fs.unlinkSync(this.#link(n)); }
  remove() { fs.rmSync(this.#dir, { recursive: true, force: true }); }

  #link(n) { return path.join(this.#dir, `${n.admin}`); }
}
