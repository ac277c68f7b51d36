// Tests that the items of a stored response belong to the team that was given them.
import assert from 'node:assert/strict';
import test from 'node:test';
import OpenAI, { toFile } from 'openai';
import { provider, world } from '../lib/provider.mjs';

const usage = { input_tokens: 1, output_tokens: 1, total_tokens: 2 };
const message = (id) => ({ type: 'message', id, role: 'assistant', status: 'completed', content: [{ type: 'output_text', text: 'Hi', annotations: [] }] });

// The ids of a response are made from its input, if that is a string.
function respond({ body }) {
  const tag = typeof body.input === 'string' ? body.input : 'other';
  const output = [{ type: 'reasoning', id: `rs_${tag}`, summary: [] }, message(`msg_${tag}`)];
  if (tag === 'code') output.push({ type: 'code_interpreter_call', id: 'ci_code', container_id: 'cntr_code', status: 'completed', code: '1', outputs: [] });
  const response = { id: `resp_${tag}`, object: 'response', created_at: 0, status: 'completed', model: 'm', store: body.store ?? true, output, usage };
  if (!body.stream) return { body: response };
  return [{ type: 'response.created', response: { ...response, status: 'in_progress', output: [], usage: null } },
    ...output.map((item, i) => ({ type: 'response.output_item.done', output_index: i, item })),
    { type: 'response.completed', response: { ...response, output: [] } }].map((e) => `event: ${e.type}\ndata: ${JSON.stringify(e)}\n\n`).join('');
}

test("another team's response items are not found", { timeout: 120000 }, async (t) => {
  const p = await provider(t, { '/input_items': () => ({ object: 'list', data: [message('msg_input')], has_more: false }), '/responses': respond });
  const w = await world(t, { p: { dialect: 'openai', base_url: `${p.url}/v1`, responses: true, track_responses: true } });
  await w.cluster.apply({ kind: 'org', name: 'o', spec: {} }, ...['a', 'b'].map((name) => ({ kind: 'team', name, spec: { org: 'o' } })),
    { kind: 'route', name: 'shared', spec: { targets: [{ provider: 'p', model: 'm' }], cache: { ttl: '1h', scope: 'org' } } });
  const [a, b] = [w.secret, (await w.cluster.key({ team: 'b' })).secret].map((apiKey) => new OpenAI({ apiKey, baseURL: `${w.url}/v1`, maxRetries: 0 }));
  await w.cluster.until('the key is known', () => b.models.list());
  const create = (client, body) => client.responses.create({ model: 'p/m', ...body });
  const reference = (id) => ({ input: [{ type: 'item_reference', id }] });

  for (const input of ['plain', 'code']) await create(a, { input });
  for await (const event of await create(a, { input: 'streamed', stream: true })) assert.ok(event.type);
  await a.responses.inputItems.list('resp_plain');

  await t.test('wherever a request names one', async () => {
    const long = Array.from({ length: 1500 }, (_, i) => ({ type: 'item_reference', id: `msg_unknown${i}` }));
    for (const body of [reference('msg_plain'), reference('msg_streamed'), reference('msg_input'), { input: [{ id: 'msg_plain' }] },
      { input: [{ type: 'reasoning', id: 'rs_plain', summary: [] }] }, { input: [message('msg_plain')] }, { input: [...long, { id: 'rs_streamed' }] },
      { input: [{ type: 'mcp_approval_response', approval_request_id: 'msg_plain' }] },
      { input: [{ type: 'code_interpreter_call', container_id: 'cntr_code' }] }, { input: [{ type: 'shell_call', environment: 'cntr_code' }] },
      { input: [{ type: 'additional_tools', role: 'developer', tools: [{ type: 'code_interpreter', container: 'cntr_code' }] }] },
      { input: [], thread: { previous_message_id: 'msg_plain' } },
      { input: [], tools: [{ type: 'code_interpreter', container: 'cntr_code' }] }]) {
      const asked = p.asked.length;
      await assert.rejects(create(b, body), { status: 404, code: 'not_found' });
      await assert.rejects(b.responses.inputTokens.count({ model: 'p/m', ...body }), { status: 404 });
      assert.equal(p.asked.length, asked, 'the provider is not asked');
      await create(a, body);
    }
    const line = JSON.stringify({ custom_id: '1', method: 'POST', url: '/v1/responses', body: { model: 'm', ...reference('msg_plain') } });
    await assert.rejects(b.files.create({ purpose: 'batch', file: await toFile(Buffer.from(line), 'batch.jsonl') }, { headers: { 'x-quorate-provider': 'p' } }), { status: 404, message: /msg_plain/ });
  });

  await t.test('unless it is not stored, or the team was given the same id', async () => {
    await create(a, { input: 'unstored', store: false });
    await create(b, reference('msg_unstored'));
    await create(b, { input: 'plain' });
    for (const client of [a, b]) await create(client, reference('msg_plain'));
    for (const client of [a, b]) await create(client, { model: 'shared', input: 'cached' });
    await create(b, { input: [message('msg_cached')] });
  });
});
