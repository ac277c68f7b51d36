// Switches on the mistakes in node/filters/planted.c, to show that they would fail any test that reaches them.
// It needs the build with AddressSanitizer.
import assert from 'node:assert';
import test from 'node:test';
import { world } from '../lib/provider.mjs';

// Sends one small request, and returns the error with which the test's cluster then stops.
async function reportOf(plants) {
  const cleanups = [];
  const { cluster, url, secret } = await world({ after: (f) => cleanups.push(f) }, { sim: { dialect: 'sim', allow_private: undefined } },
    { env: { QUORATE_PLANT: plants } });
  await fetch(`${url}/v1/chat/completions`, {
    method: 'POST', headers: { authorization: `Bearer ${secret}` },
    body: JSON.stringify({ model: 'sim/m', messages: [{ role: 'user', content: 'Hello.' }] }),
  }).then((r) => r.text()).catch(() => null);
  const died = await cluster.until('the node aborts', async () => !cluster.nodes[0].process).catch((e) => e);
  const report = await cleanups[0]().then(() => 'no report', (e) => e.message);
  assert.equal(died, true);
  return report;
}

test('a request that is used after it has ended is reported', async () => {
  assert.match(await reportOf('request_used_after_end'), /heap-use-after-free[^]*planted_use_request[^]*freed by[^]*arena_deinit/);
});

test('without thresholds, a timer that a borrowed step starts is reported for a small request', async () => {
  assert.match(await reportOf('no_thresholds,timer_in_borrowed_step'), /assertion failed: !loop_thread_is_foreign/);
});
