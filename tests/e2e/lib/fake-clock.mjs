// A wall clock for the nodes of a cluster that a test can set and move forward, by libfaketime.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

const MULTIARCH = { x64: 'x86_64', arm64: 'aarch64' }[process.arch];
export const FAKETIME = [`/usr/lib/${MULTIARCH}-linux-gnu/faketime/libfaketimeMT.so.1`].find((f) => fs.existsSync(f));

const PRELOAD = {
  LD_PRELOAD: FAKETIME, FAKETIME_DONT_FAKE_MONOTONIC: '1', NO_FAKE_STAT: '1',
  ASAN_OPTIONS: `${process.env.ASAN_OPTIONS ?? ''}:verify_asan_link_order=0`,
};

export class FakeClock {
  // Pass `env` to Cluster.start().
  env = { ...PRELOAD };

  constructor(ms) { this.#set(ms); }

  now() { return Date.now() + this.offsetMs; }

  // The programs that @fn starts get this clock too. Nodes in the past reject certificates that were issued in the present.
  async lend(fn) {
    const before = { ...process.env };
    Object.assign(process.env, this.env);
    try {
      return await fn();
    } finally {
      for (const name of Object.keys(this.env)) delete process.env[name];
      Object.assign(process.env, before);
    }
  }

  // A single node believes a jump only when it starts, so all nodes restart.
  async move(cluster, ms) {
    await Promise.all(cluster.nodes.map((n) => cluster.kill(n, 'SIGTERM')));
    this.#set(ms);
    for (const n of cluster.nodes) cluster.run(n);
    await cluster.ready();
  }

  #set(ms) {
    const seconds = Math.ceil((ms - Date.now()) / 1000);
    this.offsetMs = seconds * 1000;
    this.env.FAKETIME = seconds < 0 ? `${seconds}` : `+${seconds}`;
  }
}

// A wall clock for each node, which a test can step while the node runs. A node sees a step within a second.
export class SteppingClocks {
  #dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-clocks-'));

  constructor(t) { t.after(() => fs.rmSync(this.#dir, { recursive: true, force: true })); }

  // Pass it to Cluster.start().
  env = (node) => {
    const file = path.join(this.#dir, node.name);
    if (!fs.existsSync(file)) this.set([node], 0);
    return { ...PRELOAD, FAKETIME_TIMESTAMP_FILE: file, FAKETIME_CACHE_DURATION: '1', FAKETIME_DONT_RESET: '1' };
  };

  set(nodes, seconds) {
    for (const { name } of nodes) {
      fs.writeFileSync(path.join(this.#dir, 'next'), `${seconds < 0 ? '' : '+'}${seconds}\n`);
      fs.renameSync(path.join(this.#dir, 'next'), path.join(this.#dir, name));
    }
  }
}
