// Every cluster checks its translated responses against the published schemas. This tests that check, and the rarer responses.
import assert from 'node:assert/strict';
import test from 'node:test';
import { samples } from '../lib/dialects.mjs';
import { schemaFaults } from '../lib/schemas/check.mjs';
import { missing } from '../lib/schemas/open-responses.mjs';
import { watchResponses } from '../lib/schemas/watch.mjs';
import { says, targets } from '../lib/targets.mjs';
import { post } from '../lib/vendors/client.mjs';

test('translated responses follow the published schemas', async (t) => {
  const w = await targets(t), port = w.cluster.nodes[0].gateway;
  const cut = (res) => res.writeHead(200, { 'content-type': 'text/event-stream' }).end('data: {"choices":[{"index":0,"delta":{"content":"Hi"}}]}\n\n');
  await w.cluster.apply(w.provider('chat', says('Hi', { odds: [-1] })), w.provider('claude', says('Hi'), 'messages'), w.provider('cut', cut));
  const send = async (path, body) => {
    const { status, text } = await post(port, path, { authorization: `Bearer ${w.secret}` }, { model: 'chat/m', input: 'Hello', ...body });
    assert.equal(status, 200, text);
    assert.deepEqual(schemaFaults('responses', text), []);
    return text;
  };

  await t.test('the harness sees each of them, and notices a wrong member', async () => {
    const end = watchResponses((p) => p === port);
    for (const api of ['chat', 'responses', 'messages', 'gemini']) {
      for (const stream of [false, true]) {
        const { raw } = await w.ask(api === 'chat' ? 'claude/m' : 'chat/m', { api, stream });
        assert.match(schemaFaults(api, raw.replace(/"(id|responseId)":"\w+"/, '"$1":7')).join(), /d is 7/);
      }
    }
    await send('/v1/responses');
    await w.ask('chat/m');
    assert.deepEqual(await end(), { checked: 9, faults: [] });
  });

  await t.test('so does the specification of Open Responses', { skip: missing }, async () => {
    assert.match(schemaFaults('responses', (await send('/v1/responses')).replace('presence_penalty', 'other')).join(), /presence_penalty/);
  });

  await t.test('settings that the request omits get their defaults', async () => {
    const tools = [{ type: 'function', name: 'read' }];
    const response = JSON.parse(await send('/v1/responses', { tools, tool_choice: { type: 'allowed_tools', mode: 'auto', tools }, reasoning: {}, text: { verbosity: 'low' }, top_logprobs: 1 }));
    assert.deepEqual(response.tools, [{ ...tools[0], description: null, parameters: null, strict: false }]);
    assert.deepEqual(response.text, { verbosity: 'low', format: { type: 'text' } });
    assert.ok(response.completed_at >= response.created_at);
    await send('/v1/responses', { stream: true, text: { format: { type: 'json_schema', name: 'a', schema: { type: 'object' } } } });
  });

  await t.test('a failed response is the one that the stream has begun', async () => {
    const events = [...(await send('/v1/responses', { model: 'cut/m', stream: true })).matchAll(/^data: (.*)/gm)].map((m) => JSON.parse(m[1]));
    assert.deepEqual([events.at(-1).type, events.at(-1).response.id], ['response.failed', events[0].response.id]);
  });

  await t.test('the items of a compaction have ids, and can be sent back', async () => {
    const input = [{ role: 'user', content: 'a' }, { role: 'user', content: [{ type: 'input_image', image_url: `data:image/png;base64,${samples.png}` }] }];
    const { output } = JSON.parse(await send('/v1/responses/compact', { input }));
    assert.equal(new Set(output.map((item) => item.id)).size, 3);
    await send('/v1/responses', { input: [...output, { type: 'compaction_trigger' }], stream: true });
  });
});
