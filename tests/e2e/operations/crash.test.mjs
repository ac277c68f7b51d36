// A node that crashes first logs the signal, its version and its stack, under its confinement.
import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import test from 'node:test';
import { world } from '../lib/provider.mjs';

const PROMPT = 'A private question.';

async function start(t, env) {
  const cleanups = [];
  const w = await world({ after: (f) => cleanups.push(f) }, { sim: { dialect: 'sim', allow_private: undefined } },
    { env, more: 'confinement: {landlock: true}' });
  t.after(() => cleanups[0]().catch(() => null)); // Stopping reports the crash.
  const ask = () => fetch(`${w.url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${w.secret}` },
    body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: PROMPT }] }) });
  return { ...w, ask, node: w.cluster.nodes[0] };
}

function crashOf({ cluster, node, secret }) {
  const log = cluster.log(node.name), lines = log.split('\n').filter((line) => line.includes('"msg":"crashed"'));
  assert.equal(lines.length, 1, log);
  assert.ok(!log.includes(PROMPT) && !log.includes(secret));
  return JSON.parse(lines[0]);
}

// Any thread can take a signal that is sent to the process, and only the main thread's stack is known.
function signalMainThread(pid, signal) {
  const program = `import ctypes, signal, sys; sys.exit(ctypes.CDLL(None).tgkill(${pid}, ${pid}, signal.${signal}))`;
  execFileSync('python3', ['-c', program]);
}

for (const signal of ['SIGSEGV', 'SIGABRT']) {
  test(`${signal} is logged, and still ends the node`, async (t) => {
    const w = await start(t), ended = once(w.node.process, 'exit');
    assert.equal((await w.ask()).status, 200);
    signalMainThread(w.node.process.pid, signal);
    const [code] = await ended, crash = crashOf(w);
    assert.notEqual(code, 0);
    assert.deepEqual([crash.level, crash.node, crash.signal], ['error', w.node.name, signal]);
    assert.match(crash.version, /^\d+\.\d+\.\d+/);
    assert.ok(crash.stack.some((frame) => /^quorated\+0x[0-9a-f]+ main$/.test(frame)), crash.stack.join('\n'));
  });
}

test("so is an overflow of a worker's stack", async (t) => {
  const w = await start(t, { QUORATE_PLANT: 'stack_overflow' }), ended = once(w.node.process, 'exit');
  if (await w.ask().then(() => true, () => false)) return t.skip('a release has no planted faults');
  await ended;
  const crash = crashOf(w);
  assert.deepEqual([crash.signal, crash.thread.slice(0, 6)], ['SIGSEGV', 'worker']);
  return assert.match(crash.stack.at(-1), /planted_recurse/);
});

test('a step that refuses without an error costs one request', async (t) => {
  const r = await (await start(t, { QUORATE_PLANT: 'refusal_without_error' })).ask();
  if (r.ok) return t.skip('a release has no planted faults');
  return assert.deepEqual([r.status, (await r.json()).error.code], [500, 'internal_error']);
});
