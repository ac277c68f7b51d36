// Signals that arrive while no loop runs: at the start, and while a gateway restarts itself.
import assert from 'node:assert';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { binary, Cluster } from '../lib/cluster.mjs';

// With the host's /proc, the leak checker would not find the node's threads, and would report what they still use.
const CONTAINER = ['--pid', '--fork', '--kill-child', '--mount-proc'];
const skip = spawnSync('unshare', [...CONTAINER, 'true']).status !== 0 && 'this user cannot create namespaces';
const options = { skip, timeout: 180000 };

async function start(t) {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  return c;
}

// Starts @n with an empty disk as process 1, for which the kernel drops signals that have no handler.
function runInContainer(c, n) {
  n.program = path.join(c.dir, 'container');
  fs.writeFileSync(n.program, `#!/bin/sh\nexec unshare ${CONTAINER.join(' ')} '${binary}' "$@"\n`, { mode: 0o755 });
  for (const file of [`${n.name}-data`, `${n.name}.log`]) fs.rmSync(path.join(c.dir, file), { recursive: true, force: true });
  c.run(n);
}

// The moments of interest last a few milliseconds, so this looks more often than until().
async function signalWhen(n, signal, hasCome) {
  while (n.process && !hasCome()) await sleep(1);
  const [child] = fs.readFileSync(`/proc/${n.process.pid}/task/${n.process.pid}/children`, 'utf8').match(/\d+/);
  process.kill(Number(child), signal);
}

const ended = (c, n) => c.until(`${n.name} ends`, async () => !n.process);

test('a container that is opening its stores ends on SIGTERM and SIGINT, and starts again', options, async (t) => {
  const c = await start(t), [n] = c.nodes;
  for (const signal of ['SIGTERM', 'SIGINT']) {
    await c.kill(n);
    runInContainer(c, n);
    await signalWhen(n, signal, () => fs.existsSync(path.join(c.dir, 'n1-data')));
    await ended(c, n);
    n.program = binary;
    c.run(n);
    await c.ready();
  }
});

test('SIGHUP does not end a starting node', { timeout: 180000 }, async (t) => {
  const c = await start(t), n = await c.add('n2');
  while (n.process && !fs.existsSync(path.join(c.dir, 'n2-data'))) await sleep(1);
  n.process.kill('SIGHUP');
  await c.ready();
});

test('a gateway that restarts itself ends on SIGTERM', options, async (t) => {
  const c = await start(t), [server] = c.nodes, moments = ['restarts to join', '"stopped"'], gateways = [];
  for (const name of ['draining', 'executing']) {
    const n = await c.addGateway(name);
    await c.kill(n);
    runInContainer(c, n);
    gateways.push(n);
  }
  await c.ready();
  await c.kill(server);
  assert.equal(spawnSync(binary, ['--config', path.join(c.dir, 'n1.yaml'), '--recover', '--i-know']).status, 0);
  c.run(server);
  await Promise.all(gateways.map((n, i) => signalWhen(n, 'SIGTERM', () => c.log(n.name).includes(moments[i]))));
  for (const n of gateways) await ended(c, n);
});
