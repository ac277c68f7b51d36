// Several requests resemble one span. A lookup by id must pair them as the list does.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { untilJoined } from '../lib/records.mjs';

test("a request that resembles another request's span is found by its id, and counted when it is erased", async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  await c.apply({ kind: 'team', name: 'shop', spec: {} });
  const { secret } = await c.key({ team: 'shop' }), from = Date.now();
  async function send(where, body) {
    const r = await fetch(c.gatewayUrl(c.nodes[0]) + where,
      { method: 'POST', headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json' }, body: JSON.stringify(body) });
    assert.equal(r.status, 200, await r.text());
  }
  const find = async (source, filter) => (await c.admin('POST', 'query', { from: source, filter })).items.map(({ id, user }) => ({ id, user }));
  await Promise.all([1, 2, 3].map(() => send('/v1/chat/completions', { model: 'sim/echo', messages: [{ role: 'user', content: 'Hello' }] })));
  const attributes = Object.entries({ 'user.id': 'ada', 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'sim/echo' })
    .map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const span = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), name: 'chat', attributes,
    startTimeUnixNano: `${from}000000`, endTimeUnixNano: `${Date.now()}000000` };
  await c.until('the requests are stored', async () => (await find('requests', 'team=shop')).length === 3);
  await send('/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] });
  async function compare() {
    const listed = await find('records', 'team=shop');
    assert.equal(listed.length, 3);
    for (const record of listed) assert.deepEqual(await find('records', `id=${record.id}`), [record]);
    return listed;
  }
  await compare();
  await untilJoined(c);
  const alone = (await compare()).find((record) => !record.user);
  assert.equal((await c.admin('DELETE', `requests?span=${alone.id}`)).records, 1);
});
