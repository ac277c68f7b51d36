// Replays recorded responses of real vendors. Only a counter that costs extra may be reported as unknown.
import assert from 'node:assert/strict';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';
import { loadRecordings, withoutRecordings } from '../lib/recordings.mjs';

const DIALECTS = { chat: 'openai', responses: 'openai', messages: 'anthropic', gemini: 'gemini', converse: 'bedrock' };

test('recorded traffic raises no needless notice', { timeout: 600000, skip: withoutRecordings }, async (t) => {
  let next, served = 0;
  const mock = await provider(t, { '/': () => next }), recordings = loadRecordings().filter((r) => r.status === 200);
  const { cluster, url, secret } = await world(t, Object.fromEntries(Object.entries(DIALECTS).map(([api, dialect]) => [api,
    { dialect, base_url: mock.url, api_key: { value: 'a-provider-key' }, input_usd_per_mtok: 1, output_usd_per_mtok: 1, counter_usd: {},
      ...(api === 'responses' && { responses: true }) }])));
  const last = { api: 'chat', body: JSON.stringify({ choices: [], usage: { prompt_tokens: 1, the_end: 1 } }) };

  for (const [i, { api, stream, body }] of [...recordings, last].entries()) {
    const [path, prompt] = api === 'responses' ? [api, { input: 'Hi' }] : ['chat/completions', { messages: [{ role: 'user', content: 'Hi' }] }];
    next = stream ? body : { body: JSON.parse(body) };
    const response = await fetch(`${url}/v1/${path}`,
      { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: `${api}/m${i % 8}`, stream, ...prompt }) });
    served += await response.text().then(() => response.ok, () => false);
  }
  t.diagnostic(`${served} of ${recordings.length + 1} were served`);
  assert.ok(served > 0.95 * recordings.length);
  const names = await cluster.until('the last response is reported', async () => {
    const found = (await cluster.admin('GET', 'status/unknown_prices')).items.map(({ name }) => name);
    return found.includes('the_end') && found;
  });
  // xAI bills these calls. At its own address, the cost that it reports includes them.
  assert.deepEqual(names, ['the_end', 'server_side_tool_usage_details/image_generation_calls']);
});
