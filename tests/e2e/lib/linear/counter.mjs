// Runs a node under callgrind, and counts the instructions of each function and each call, on all threads and in all libraries.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { binary } from '../cluster.mjs';

// Returns the instructions of every `function` by itself, and of every `caller > callee` with all that it calls.
function readProfile(text) {
  const costs = new Map();
  let caller, callee = null;
  for (const line of text.split('\n')) {
    if (line.startsWith('fn=')) caller = line.slice('fn='.length);
    else if (line.startsWith('cfn=')) callee = line.slice('cfn='.length);
    else if (/^[\d+*-]/.test(line)) {
      const place = callee === null ? caller : `${caller} > ${callee}`;
      costs.set(place, (costs.get(place) ?? 0) + Number(line.split(' ')[1] ?? 0));
      callee = null;
    }
  }
  return costs;
}

export class Counter {
  #dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-linear-'));
  #dumps = 0;
  #health;
  program = path.join(this.#dir, 'counted');

  // Callgrind writes its counts and resets them whenever the node enters the handler of /healthz.
  constructor() {
    execFileSync('cc', ['-shared', '-fPIC', '-o', `${this.#dir}/allocated.so`, path.join(import.meta.dirname, 'allocated.c')]);
    const options = ['--tool=callgrind', '--quiet', '--instr-atstart=no', '--fair-sched=yes', '--dump-before=health_live', '--dump-line=no',
      '--compress-strings=no', '--separate-recs=1', `--vgdb-prefix="${this.#dir}/vgdb"`, `--callgrind-out-file="${this.#dir}/out"`];
    fs.writeFileSync(this.program, `#!/bin/sh\nLD_PRELOAD="${this.#dir}/allocated.so" exec valgrind ${options.join(' ')} "${binary}" "$@"\n`, { mode: 0o755 });
  }

  // Starting and configuring the node is several times faster without the instrumentation.
  async begin(cluster) {
    const [node] = cluster.nodes;
    execFileSync('vgdb', [`--pid=${node.process.pid}`, `--vgdb-prefix=${this.#dir}/vgdb`, 'instrumentation', 'on'], { stdio: 'ignore' });
    this.#health = `${cluster.gatewayUrl(node)}/healthz`;
    await this.take();
  }

  // Returns the counts since the last call.
  async take() {
    await (await fetch(this.#health)).arrayBuffer();
    const file = `${this.#dir}/out.${++this.#dumps}`, text = fs.readFileSync(file, 'latin1');
    fs.rmSync(file);
    return readProfile(text);
  }

  remove() { fs.rmSync(this.#dir, { recursive: true, force: true }); }
}
