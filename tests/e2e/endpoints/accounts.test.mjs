// Tests that a route over several provider accounts finds the account that stores a response.
import assert from 'node:assert';
import test from 'node:test';
import OpenAI from 'openai';
import { provider, world } from '../lib/provider.mjs';

test('a stored response is found in its account, whichever account the route tries first', { timeout: 120000 }, async (t) => {
  const unknown = (id, status = 400) => ({ status, body: { error: { message: `Nothing with id '${id}' found.`, type: 'invalid_request_error', param: 'previous_response_id', code: 'previous_response_not_found' } } });
  const account = (name) => ({ body }) => (JSON.stringify(body).includes(`_${name}`)
    ? { body: { id: `resp_${name}2`, object: 'response', created_at: 0, status: 'completed', model: 'm', output: [{ type: 'message', id: 'msg_1', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text: name, annotations: [] }] }], usage: { input_tokens: 1, output_tokens: 1, total_tokens: 2 } } }
    : unknown(body.previous_response_id, body.previous_response_id ? 400 : 404));
  const p = await provider(t, { '/one/': account('one'), '/two/': account('two') });
  const w = await world(t, Object.fromEntries(['one', 'two'].map((name) => [name, { dialect: 'openai', base_url: `${p.url}/${name}/v1`, responses: true }])));
  await w.cluster.apply({ kind: 'route', name: 'both', spec: { strategy: 'priority', targets: [{ provider: 'one', model: 'm' }, { provider: 'two', model: 'm' }] } });
  const client = new OpenAI({ apiKey: w.secret, baseURL: `${w.url}/v1`, maxRetries: 0 });
  await w.cluster.until('the route is known', async () => (await fetch(`${w.url}/v1/models/both`, { headers: { authorization: `Bearer ${w.secret}` } })).status === 200);
  for (const name of ['one', 'two']) {
    assert.equal((await client.responses.create({ model: 'both', input: 'go on', previous_response_id: `resp_${name}` })).output_text, name);
    assert.equal((await client.responses.create({ model: 'both', input: [{ type: 'item_reference', id: `msg_${name}` }] })).output_text, name);
  }
  await assert.rejects(client.responses.create({ model: 'both', input: 'go on', previous_response_id: 'resp_nobody' }), (e) => e.status === 400 && e.code === 'previous_response_not_found');
});
