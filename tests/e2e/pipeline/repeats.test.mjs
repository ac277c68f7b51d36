// What repeated members do to a request's result. linear.test.mjs checks what they cost.
import assert from 'node:assert';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { replayWorld } from '../lib/replay.mjs';

test('repeated members', async (t) => {
  const { cluster, script, keys, recordOf } = await replayWorld(t, { app: { record_content: true } });
  const post = async (path, body) => {
    const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}${path}`, { method: 'POST', body, headers: { authorization: `Bearer ${keys.app}` } });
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
