// What repeated members do to a request's result. linear.test.mjs checks what they cost.
import assert from 'node:assert';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { replayWorld } from '../lib/replay.mjs';

test('repeated members', async (t) => {
  const { cluster, script, keys, recordOf } = await replayWorld(t, { app: { record_content: true } });
  const post = async (path, body) => {
    const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}${path}`, { method: 'POST', body,
      headers: { authorization: `Bearer ${keys.app}`, 'content-type': 'application/json' } });
    return { status: r.status, headers: r.headers, text: await r.text() };
  };
  const ask = (model, more, path = '/v1/chat/completions') => post(path,
    `{"model":"${model}","max_tokens":9,"messages":[{"role":"user","content":"A secret"}],${more}}`);
  const users = (n, name) => Array.from({ length: n }, (_, i) => `"user":"${name(i)}"`).join(',');
  const answer = { text: 'So.', end: 'stop', usage: { input: 1, cached: 0, output: 1 } };
  script.next = dialects.chat.answer(answer, false);

  await t.test('the last of 128 names erases the record, however often they are repeated', async () => {
    const response = await ask('chat/gpt-4o', users(1280, (i) => `u${i % 128}`));
    assert.equal(response.status, 200, response.text);
    assert.match(JSON.stringify(await recordOf(response)), /A secret/);
    assert.equal((await cluster.admin('DELETE', 'requests?user=u127&team=app')).records, 1);
  });

  await t.test('a request with more names than its record keeps is refused, and its text is not recorded', async () => {
    for (const names of [users(129, (i) => `v${i}`), users(40, (i) => `${i}`.padEnd(1000, 'w')), `"metadata":{${users(129, (i) => `x${i}`)}}`]) {
      const response = await ask('chat/gpt-4o', names);
      assert.equal(response.status, 400);
      assert.match(response.text, /too many names for its user.*128 different names, with 32 KiB/);
      assert.doesNotMatch(JSON.stringify(await recordOf(response)), /A secret/);
    }
  });

  await t.test("a resource's attribute counts for each span that reads it", async () => {
    const attributes = [{ key: 'langfuse.observation.usage_details', value: { stringValue: `{"input":1${' '.repeat(1 << 20)}}` } }];
    const span = (_, i) => ({ traceId: 'a'.repeat(32), spanId: `${i + 1}`.padStart(16, '0'), name: 'a' });
    const ingest = (n) => post('/v1/traces', JSON.stringify({ resourceSpans: [{ resource: { attributes }, scopeSpans: [{ spans: Array.from({ length: n }, span) }] }] }));
    assert.equal((await ingest(10)).status, 200);
    const response = await ingest(10000);
    assert.equal(response.status, 413);
    assert.match(response.text, /128 MiB of their resources/);
  });

  await t.test('a trace has the metadata of all its updates, and the latest value wins', async () => {
    const batch = Array.from({ length: 300 }, (_, i) => ({ id: `e${i}`, type: 'trace-create', timestamp: new Date(Date.now() - 1000 + i).toISOString(),
      body: { id: 'updated', metadata: { [`k${i}`]: i, last: i } } }));
    assert.equal((await post('/api/public/ingestion', JSON.stringify({ batch }))).status, 207);
    const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/api/public/traces/updated`, { headers: { authorization: `Bearer ${keys.app}` } });
    assert.deepEqual((await r.json()).metadata, Object.assign({}, ...batch.map(({ body }) => body.metadata)));
  });

  await t.test("a namespace's long name is copied for a few tools, but not for many", async () => {
    const grouped = (bytes, n) => post('/v1/responses', JSON.stringify({ model: 'chat/gpt-4o', input: 'Hi', store: false,
      tools: [{ type: 'namespace', name: 'a'.repeat(bytes), description: 'A', tools: Array.from({ length: n }, (_, i) => ({ type: 'function', name: `f${i}` })) }] }));
    assert.deepEqual([(await grouped(1000, 16)).status, (await grouped(128, 128)).status], [200, 200]);
    const response = await grouped(1000, 17);
    assert.equal(response.status, 400);
    assert.match(response.text, /tools\[0\].name` must be at most 128 bytes long/);
  });

  await t.test("a schema's second reference need not be a string", async () => {
    const rejection = { type: 'application/json', body: JSON.stringify(dialects.messages.refusal('input_schema does not support allOf at the top level')) };
    script.next = (res) => {
      const isRejected = !script.asked.at(-1).includes('quorate_root'), { type, body } = isRejected ? rejection : dialects.messages.answer(answer, false);
      res.writeHead(isRejected ? 400 : 200, { 'content-type': type }).end(body);
    };
    const response = await ask('cached-messages',
      '"tools":[{"name":"f","input_schema":{"allOf":[{"properties":{"a":{"$ref":"#","$ref":1}}}]}}]', '/v1/messages');
    assert.equal(response.status, 200, response.text);
    assert.match(script.asked.at(-1), /"\$ref":"#\/\$defs\/quorate_root"/);
  });
});
