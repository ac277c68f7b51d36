// Tests invalid requests from clients of every dialect to providers of every other. The error names the field and the expected
// value, no provider is called, and nothing is charged.
import assert from 'node:assert';
import test from 'node:test';
import { dialects } from '../lib/dialects.mjs';
import { provider, world } from '../lib/provider.mjs';

const user = (content) => ({ role: 'user', content });
const junk = Buffer.from('this is no picture at all').toString('base64');
const f = { type: 'object', properties: {} };

// Each case has the request, the field that the error must name, and the text that it must contain.
const chat = {
  'no messages': [{ messages: [] }, /messages/, /at least one/],
  'messages that are none': [{ messages: 'hi' }, /messages/, /array/],
  'an unknown role': [{ messages: [{ role: 'wizard', content: 'x' }] }, /messages\[0\]\.role/, /user, assistant/],
  'empty content': [{ messages: [user([])] }, /messages\[0\]\.content/, /must be non-empty/],
  'no content': [{ messages: [{ role: 'user' }] }, /messages\[0\]\.content/, /string/],
  'half a tool call': [{ messages: [user('x'), { role: 'assistant', tool_calls: [{ id: 'a', type: 'function' }] }] }, /messages\[1\]\.tool_calls\[0\]/, /function\.name/],
  'a last call without its result': [{ messages: [user('x'), { role: 'assistant', tool_calls: [{ id: 'a', type: 'function', function: { name: 'f', arguments: '{}' } }] }] }, /messages\[1\]/, /result/],
  'a result of nothing': [{ messages: [user('x'), { role: 'tool', content: 'y' }] }, /messages\[1\]\.tool_call_id/, /id/],
  'a picture that is none': [{ messages: [user([{ type: 'image_url', image_url: { url: `data:image/png;base64,${junk}` } }])] }, /messages\[0\]\.content\[0\]/, /PNG/],
  'a picture at no URL': [{ messages: [user([{ type: 'image_url', image_url: { url: 'picture.png' } }])] }, /messages\[0\]\.content\[0\]\.image_url/, /URL/],
  'a part of no type': [{ messages: [user([{ text: 'x' }])] }, /messages\[0\]\.content\[0\]\.type/, /image_url/],
  'a tool without a name': [{ messages: [user('x')], tools: [{ type: 'function', function: {} }] }, /tools\[0\]\.function\.name/, /name/],
  'a tool that is forced and not there': [{ messages: [user('x')], tool_choice: { type: 'function', function: { name: 'f' } } }, /tool_choice/, /tools/],
  'two tools of one name': [{ messages: [user('x')], tools: [1, 2].map(() => ({ type: 'function', function: { name: 'f', parameters: f } })) }, /tools\[1\]/, /unique name/],
  'a temperature in words': [{ messages: [user('x')], temperature: 'hot' }, /temperature/, /number/],
};
const messages = {
  'no messages': [{ messages: [] }, /messages/, /at least one/],
  'an unknown role': [{ messages: [{ role: 'wizard', content: 'x' }] }, /messages\[0\]\.role/, /user or assistant/],
  'empty content': [{ messages: [user([])] }, /messages\[0\]\.content/, /must be non-empty/],
  'half a tool call': [{ messages: [user('x'), { role: 'assistant', content: [{ type: 'tool_use', id: 'a' }] }] }, /messages\[1\]\.content\[0\]/, /name/],
  'arguments that are no object': [{ messages: [user('x'), { role: 'assistant', content: [{ type: 'tool_use', id: 'a', name: 'f', input: '{"city":' }] }] }, /messages\[1\]\.content\[0\]\.input/, /object/],
  'a last call without its result': [{ messages: [user('x'), { role: 'assistant', content: [{ type: 'tool_use', id: 'a', name: 'f', input: {} }] }] }, /messages\[1\]/, /result/],
  'a picture that is none': [{ messages: [user([{ type: 'image', source: { type: 'base64', media_type: 'image/png', data: junk } }])] }, /messages\[0\]\.content\[0\]/, /PNG/],
  'a tool without a name': [{ messages: [user('x')], tools: [{ input_schema: f }] }, /tools\[0\]\.name/, /name/],
  'a tool without a schema': [{ messages: [user('x')], tools: [{ name: 'f' }] }, /tools\[0\]\.input_schema/, /Schema/],
};
const responses = {
  'no input': [{}, /input/, /a string or/],
  'an unknown role': [{ input: [{ role: 'wizard', content: 'x' }] }, /input\[0\]\.role/, /user, assistant/],
  'empty content': [{ input: [user([])] }, /input/, /must be non-empty/],
  'half a tool call': [{ input: [user('x'), { type: 'function_call', call_id: 'a' }] }, /input\[1\]/, /name/],
  'a last call without its result': [{ input: [user('x'), { type: 'function_call', call_id: 'a', name: 'f', arguments: '{}' }] }, /input\[1\]/, /result/],
  'a picture that is none': [{ input: [user([{ type: 'input_image', image_url: `data:image/png;base64,${junk}` }])] }, /input\[0\]\.content\[0\]/, /PNG/],
  'a tool without a name': [{ input: 'x', tools: [{ type: 'function' }] }, /tools\[0\]\.name/, /name/],
};
const parts = (...p) => ({ parts: p });
const gemini = {
  'no contents': [{ contents: [] }, /contents/, /at least one/],
  'an unknown role': [{ contents: [{ role: 'wizard', ...parts({ text: 'x' }) }] }, /contents\[0\]\.role/, /user or model/],
  'empty content': [{ contents: [parts()] }, /contents\[0\]\.parts/, /must be non-empty/],
  'half a tool call': [{ contents: [parts({ text: 'x' }), { role: 'model', ...parts({ functionCall: {} }) }] }, /contents\[1\]\.parts\[0\]/, /name/],
  'a last call without its result': [{ contents: [parts({ text: 'x' }), { role: 'model', ...parts({ functionCall: { name: 'f', args: {} } }) }] }, /contents\[1\]/, /result/],
  'a picture that is none': [{ contents: [parts({ inlineData: { mimeType: 'image/png', data: junk } })] }, /contents\[0\]\.parts\[0\]/, /PNG/],
  'a tool without a name': [{ contents: [parts({ text: 'x' })], tools: [{ functionDeclarations: [{}] }] }, /tools/, /name/],
};

test('invalid requests are refused with the field name before a provider is called', { timeout: 240000 }, async (t) => {
  const p = await provider(t, { '/': () => ({ status: 500, body: { error: { message: 'it should not have been asked' } } }) });
  const families = Object.fromEntries(['openai', 'anthropic', 'gemini', 'bedrock'].map((d) => [d, { dialect: d, base_url: d === 'openai' ? `${p.url}/v1` : p.url }]));
  const w = await world(t, families);
  const ask = async (way, model, body) => {
    const d = dialects[way];
    const r = await fetch(`${w.url}${d.pathOf?.(model, false) ?? d.path}`, { method: 'POST', headers: { authorization: `Bearer ${w.secret}`, ...d.headers },
      body: JSON.stringify(way === 'gemini' ? body : { model, ...(way === 'messages' ? { max_tokens: 9 } : {}), ...body }) });
    return { status: r.status, cost: r.headers.get('x-quorate-cost-usd'), text: await r.text() };
  };
  for (const [way, cases] of Object.entries({ chat, messages, responses, gemini })) {
    for (const family of Object.keys(families).filter((k) => way === 'responses' || k !== dialects[way].dialect)) {
      await t.test(`${way} to ${family}`, async (tt) => {
        for (const [name, [body, field, expected]] of Object.entries(cases)) {
          await tt.test(name, async () => {
            const before = p.asked.length;
            const r = await ask(way, `${family}/m`, body);
            assert.equal(p.asked.length, before, `a provider was asked: ${p.asked.at(-1)?.bytes}`);
            assert.equal(r.status, 400, r.text);
            const { error } = JSON.parse(r.text);
            assert.match(error.message, field);
            assert.match(error.message, expected);
            if (way === 'chat' || way === 'responses') assert.match(error.param, field);
            assert.equal(Number(r.cost), 0);
          });
        }
      });
    }
  }
  await t.test('the gateway does not limit the number of tools', async () => { // OpenAI allows 128, but a self-hosted server may allow more.
    const tools = Array.from({ length: 200 }, (_, i) => ({ name: `f${i}`, input_schema: f }));
    const r = await ask('messages', 'openai/m', { messages: [user('x')], tools });
    assert.equal(p.asked.at(-1).body.tools.length, 200);
    assert.equal(r.status, 500);
    assert.match(JSON.parse(r.text).error.message, /should not have been asked/);
    assert.equal(Number(r.cost), 0);
  });
});
