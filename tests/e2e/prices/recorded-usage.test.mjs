// Replays recorded responses of real vendors. Only a counter that costs extra may be reported as unknown, and no correct
// usage may be raised.
import assert from 'node:assert/strict';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';
import { documentsOf, loadRecordings, summarize, withoutRecordings } from '../lib/recordings.mjs';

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

// No recording has several choices, so each one's choice is repeated. A vendor would report the sum, and llama.cpp one of them.
test('recorded usage is never raised', { timeout: 600000, skip: withoutRecordings }, async (t) => {
  let next;
  const mock = await provider(t, { '/': () => next }), found = { correct: 0, cut: 0, partial: 0, detected: 0 };
  const { cluster, url, secret } = await world(t, { chat: { dialect: 'openai', base_url: mock.url, input_usd_per_mtok: 1, output_usd_per_mtok: 1 } });
  async function replay({ stream, request }, documents, copies, output, limit) {
    const changed = documents.map((d) => ({ ...d, x_groq: undefined, usage: (d.usage ?? d.x_groq?.usage) && { prompt_tokens: 10, completion_tokens: output },
      choices: Array.from({ length: copies }, (_, index) => (d.choices ?? []).map((choice) => ({ ...choice, usage: undefined, index }))).flat() }));
    next = stream ? `${changed.map((d) => `data: ${JSON.stringify(d)}\n\n`).join('')}data: [DONE]\n\n` : { body: changed[0] };
    const response = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({
      model: 'chat/m', stream, n: 3, max_tokens: request?.max_tokens ?? request?.max_completion_tokens ?? limit, messages: [{ role: 'user', content: 'Hi' }] }) });
    await response.text();
    return cluster.until('it is recorded', () => cluster.admin('GET', `requests/${response.headers.get('x-request-id')}`));
  }

  for (const recording of loadRecordings().filter((r) => r.status === 200 && r.api === 'chat')) {
    const documents = documentsOf(recording), { usage, end } = summarize('chat', documents);
    if (!usage?.output || !end) continue;
    const limit = end === 'cut' ? usage.output : 100000;
    for (const copies of [1, 2, 3]) {
      const record = await replay(recording, documents, copies, copies * usage.output, limit);
      assert.deepEqual([record.output_tokens, /only some|estimate/.test(record.why ?? '')], [copies * usage.output, false], `${copies} of ${recording.name}`);
      found.correct++;
    }
    const isDetected = /only some/.test((await replay(recording, documents, 3, usage.output, limit)).why ?? '');
    found.cut += end === 'cut';
    found.partial++;
    found.detected += isDetected;
  }
  t.diagnostic(JSON.stringify(found));
  assert.ok(found.correct > 300 && found.cut > 0 && found.detected > 0);
});
