// A forced tool call becomes structured output for a model that cannot be forced, and the reverse, for every client API.
import assert from 'node:assert/strict';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';
import { clients } from '../lib/strict/clients.mjs';
import { Generator } from '../lib/strict/conversations.mjs';
import { strictVendors } from '../lib/strict/vendors.mjs';

const object = (properties, more) => ({ type: 'object', properties, required: Object.keys(properties), ...more });
const tool = (name, schema) => ({ name, schema, description: `About ${name}.` });
// These have the forms that Pydantic writes.
const CITY = tool('City', object({ name: { title: 'Name', type: 'string' }, mayor: { anyOf: [{ $ref: '#/$defs/Person' }, { type: 'null' }], default: null } },
  { title: 'City', required: ['name'], $defs: { Person: object({ age: { minimum: 18, type: 'integer' } }) } }));
const MAP = tool('Counts', object({ counts: { type: 'object', additionalProperties: { type: 'integer' } } }));
const TREE = tool('Tree', object({ root: { $ref: '#/$defs/Node' } }, { $defs: { Node: object({ children: { type: 'array', items: { $ref: '#/$defs/Node' } } }) } }));
const PARIS = { name: 'City', args: { name: 'Paris', mayor: { age: 50 } } }, COUNTS = { name: 'Counts', args: { counts: { 'a"b': 1 } } };
const envelope = ({ name, args }) => JSON.stringify({ tool: name, arguments_json: JSON.stringify(args) });
const ENDS = {
  chat: { call: /"finish_reason":"tool_calls"/, max_tokens: /"finish_reason":"length"/, refusal: /content_filter/ },
  responses: { call: /"status":"completed"/, max_tokens: /"reason":"max_output_tokens"/, refusal: /content_filter/ },
  messages: { call: /"stop_reason":"tool_use"/, max_tokens: /"stop_reason":"max_tokens"/, refusal: /"stop_reason":"refusal"/ },
  gemini: { call: /"STOP"/, max_tokens: /MAX_TOKENS/, refusal: /SAFETY/ },
};

const cases = {
  async 'a named call, and the turns after it'(ask, api) {
    const client = clients[api], history = [], tools = [MAP, CITY];
    for (let turn = 0; turn < 2; turn++) {
      const r = await ask({ tools, history, choice: { name: 'City' }, stops: ['}'] }, { text: JSON.stringify(PARIS.args) }), got = r.read();
      assert.deepEqual([r.calls(), got.text, r.sent.tool_choice, r.sent.stop_sequences], [[PARIS], '', { type: 'none' }, undefined]);
      assert.deepEqual(Object.keys(r.sent.output_config.format.schema.properties), ['name', 'mayor']);
      assert.match(r.ignored, /tool_choice\.as_structured_output/);
      assert.match(r.text, ENDS[api].call);
      history.push(...got.entries, ...client.turn({ role: 'user', parts: [], results: [{ ...got.calls[0], parts: [{ text: 'Again.' }] }] }));
      const free = await ask({ tools, history }, { text: '{"a":1}' }), signed = ({ sent }) => [sent.system, sent.tools.map((x) => [x.name, x.input_schema])];
      assert.deepEqual([free.read().text, free.prompt.signed, signed(free)], ['{"a":1}', turn + 1, signed(r)]);
    }
  },

  async 'a schema that structured output cannot express'(ask) {
    for (const call of [COUNTS, { name: 'Tree', args: { root: { children: [] } } }]) {
      const r = await ask({ tools: [MAP, TREE], choice: { name: call.name } }, { text: envelope(call) });
      assert.deepEqual([r.calls(), r.sent.output_config.format.schema.properties.tool.enum], [[call], [call.name]]);
    }
    const alone = await ask({ tools: [MAP], choice: { name: 'Counts' } }, { calls: [COUNTS] });
    assert.deepEqual([alone.calls(), alone.sent.tool_choice], [[COUNTS], { type: 'auto', disable_parallel_tool_use: true }]);
  },

  async 'a required call may be real, parallel or text, and is never doubled'(ask) {
    for (const [tools, text] of [[[CITY], JSON.stringify(PARIS.args)], [[MAP, CITY], envelope(PARIS)]]) {
      for (const reply of [{ text }, { calls: [PARIS, PARIS] }, { text, calls: [PARIS] }]) {
        const r = await ask({ tools, choice: 'required' }, reply);
        assert.deepEqual([r.calls(), r.read().text, r.sent.tool_choice.type], [reply.calls ?? [PARIS], '', 'auto']);
      }
    }
    assert.deepEqual((await ask({ tools: [MAP, TREE], choice: 'required' }, { text: envelope(PARIS) })).calls(), []);
  },

  async 'truncation and refusals are reported as such'(ask, api) {
    for (const more of [{}, { choice: 'required' }, { choice: 'required', tools: [MAP, CITY] }]) {
      const settings = { tools: [CITY], choice: { name: 'City' }, ...more };
      for (const stop of ['max_tokens', 'refusal']) assert.match((await ask(settings, { text: '{"name":"Pa', stop })).text, ENDS[api][stop]);
      assert.deepEqual((await ask(settings, { stop: 'max_tokens' })).calls(), []);
      const refused = await ask(settings, { text: ' I cannot {help}.', stop: 'refusal', split: (text) => [...text] });
      assert.deepEqual([refused.calls(), refused.read().text], [[], ' I cannot {help}.']);
    }
  },

  async 'random arguments survive any split'(ask, api) {
    const random = new Generator(api);
    const split = (text) => text.match(new RegExp(`.{1,${1 + random.below(9)}}`, 'gsu'));
    for (let i = 0; i < 10; i++) {
      const call = { name: 'City', args: { name: random.text() } }, [choice, text] = i % 2 ? ['required', envelope(call)] : [{ name: 'City' }, JSON.stringify(call.args, null, i)];
      assert.deepEqual((await ask({ tools: [MAP, CITY], choice }, { text: `\n ${text}\n`, split })).calls(), [call]);
    }
  },

  async 'a renamed tool with a long description'(ask) {
    const description = 'A "long" text.\n'.repeat(8000), name = 'geo.city';
    const r = await ask({ model: 'new', tools: [{ ...CITY, name, description }], choice: { name } }, { text: JSON.stringify(PARIS.args) });
    assert.deepEqual(r.calls(), [{ ...PARIS, name }]);
    assert.ok(r.sent.tools[0].description === description && r.sent.output_config.format.schema.description.endsWith(description));
  },

  async 'an older model is forced, also for structured output'(ask, api) {
    const forced = await ask({ model: 'old', tools: [CITY], choice: { name: 'City' } }, { calls: [PARIS] });
    assert.deepEqual([forced.prompt.forced, forced.sent.output_config], ['City', undefined]);
    const settings = { model: 'old', format: CITY.schema }, calls = [{ ...PARIS, name: 'answer' }], r = await ask(settings, { calls });
    assert.deepEqual([r.prompt.forced, JSON.parse(r.read().text), r.calls()], ['answer', PARIS.args, []]);
    assert.match((await ask(settings, { calls, stop: 'max_tokens' })).text, ENDS[api].max_tokens);
  },
};

test('forced tool calls', { timeout: 240000 }, async (t) => {
  const vendors = await strictVendors(t);
  const choices = ['Paris', 'Rome'].map((name, index) => ({ index, finish_reason: 'stop', message: { role: 'assistant', content: JSON.stringify({ name }) } }));
  const own = await provider(t, { '/chat/completions': () => ({ choices, usage: { prompt_tokens: 9, completion_tokens: 9 } }) });
  const { cluster, url, secret } = await world(t, { anthropic: { ...vendors.providers.anthropic, behaves_as: 'anthropic' }, bedrock: vendors.providers.bedrock, own: { dialect: 'openai', base_url: own.url } });
  const route = (name, target, more) => ({ kind: 'route', name, spec: { targets: [target], ...more } });
  await cluster.apply(route('new', { provider: 'anthropic', model: 'claude-opus-5-5' }), route('old', { provider: 'anthropic', model: 'claude-sonnet-4-20250514' }),
    { kind: 'model', name: 'own/m', spec: { profile: { forced_tool_use: false } } }, route('drops', { provider: 'own', model: 'm' }, { unsupported: 'drop' }));
  const headers = { authorization: `Bearer ${secret}`, 'content-type': 'application/json', 'anthropic-version': '2023-06-01' };
  await cluster.until('the routes are known', async () => (await fetch(`${url}/v1/models/drops`, { headers })).ok);

  function send(client, { model = 'anthropic/claude-opus-5-5', tools = [], history = [], stream, more, ...settings }) {
    const turns = [...client.turn({ role: 'user', parts: [{ text: 'Go.' }] }), ...history];
    const [path, body] = client.request({ system: [], tools, settings }, turns, { model, stream, reasoning: true });
    return fetch(url + path, { method: 'POST', headers, body: JSON.stringify({ ...body, ...more }) });
  }
  const asker = (client, stream) => async (settings, reply) => {
    Object.assign(vendors, { log: [], play: () => ({ text: '', calls: [], ...reply }) });
    const response = await send(client, { ...settings, stream }), text = await response.text();
    assert.deepEqual([response.status, vendors.log.map((entry) => entry.refusal)], [200, [undefined]], text);
    const read = () => client.read(stream ? [...text.matchAll(/^data: (\{[^\r\n]*)/gm)].map((m) => JSON.parse(m[1])) : JSON.parse(text)), [{ body: sent, prompt }] = vendors.log;
    return { text, read, sent, prompt, ignored: response.headers.get('x-quorate-ignored'), calls: () => read().calls.map(({ name, args }) => ({ name, args })) };
  };
  for (const [name, check] of Object.entries(cases)) {
    for (const [api, client] of Object.entries(clients)) {
      await t.test(`${api}: ${name}`, async () => { for (const stream of [false, true]) await check(asker(client, stream), api); });
    }
  }

  const named = { tools: [CITY], choice: { name: 'City' } };
  await t.test('arguments are streamed as they arrive', async () => {
    const r = await asker(clients.messages, true)(named, { text: '{"name":"a"}', split: (text) => [...text] });
    assert.equal(r.text.match(/input_json_delta/g).length, 12);
  });
  await t.test('each choice of an own server becomes a call, unless the route drops the parameter', async () => {
    const allowed = { type: 'allowed_tools', allowed_tools: { mode: 'required', tools: [{ type: 'function', function: { name: 'City' } }] } };
    for (const more of [{ n: 2 }, { n: 2, tool_choice: allowed }]) {
      const got = await (await send(clients.chat, { ...named, tools: [MAP, CITY], model: 'own/m', more })).json();
      assert.deepEqual(got.choices.map((c) => c.message.tool_calls[0].function), choices.map((c) => ({ name: 'City', arguments: c.message.content })));
    }
    assert.equal((await send(clients.chat, { ...named, model: 'drops' })).headers.get('x-quorate-ignored'), 'tool_choice');
    assert.equal(own.asked.at(-1).body.response_format, undefined);
  });
  await t.test('without structured output, the request is refused', async () => {
    for (const settings of [{ model: 'bedrock/meta.llama3-3-70b-instruct-v1:0' }, { more: { web_search_options: {} } }]) {
      assert.equal((await (await send(clients.chat, { ...named, ...settings })).json()).error.param, 'tool_choice');
    }
  });
});
