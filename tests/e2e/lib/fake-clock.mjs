// A wall clock for the nodes of a cluster that a test can set and move forward, by libfaketime.
import fs from 'node:fs';

const MULTIARCH = { x64: 'x86_64', arm64: 'aarch64' }[process.arch];
export const FAKETIME = [`/usr/lib/${MULTIARCH}-linux-gnu/faketime/libfaketimeMT.so.1`].find((f) => fs.existsSync(f));

export class FakeClock {
  // Pass `env` to Cluster.start().
  env = {
    LD_PRELOAD: FAKETIME, FAKETIME_DONT_FAKE_MONOTONIC: '1', NO_FAKE_STAT: '1',
    ASAN_OPTIONS: `${process.env.ASAN_OPTIONS ?? ''}:verify_asan_link_order=0`,
  };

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

  // The ledger follows a jump only if the nodes confirm it to each other as they connect, so all of them restart.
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
