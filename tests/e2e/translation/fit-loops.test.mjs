// One model begins a tool loop and another continues it, from each client API at each of the simulator's hosts. With or without a
// fault that needs a repair, the host must accept the request, and no valid part may be lost. SEED and ROUNDS vary the loops.
import assert from 'node:assert/strict';
import test from 'node:test';
import { allFeatures, closeConnections } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { clients } from '../lib/strict/clients.mjs';
import { Generator } from '../lib/strict/conversations.mjs';
import { post } from '../lib/vendors/client.mjs';
import { publishedLists } from '../lib/vendors/lists.mjs';
import { HOSTS, Refusal, rulesOf } from '../lib/vendors/rules.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const SEED = process.env.SEED ?? '1', ROUNDS = Number(process.env.ROUNDS ?? 1);
const FAULTS = ['none', 'interrupted call', 'stray result', 'late system message'];
const STARTERS = ['anthropic-anthropic', 'openai-openai', 'bedrock-bedrock', 'gemini-gemini', 'deepseek-openai'];
// These models have the strictest rules. Other hosts get a random model.
const MODELS = {
  'anthropic-anthropic': 'claude-sonnet-4-6', 'azure-anthropic': 'claude-sonnet-4-6', 'vertex-anthropic': 'claude-opus-5-5',
  'bedrock-bedrock': 'global.anthropic.claude-sonnet-4-6', 'bedrock-anthropic': 'global.anthropic.claude-sonnet-4-6',
  'gemini-gemini': 'gemini-3.8-flash', 'gemini-openai': 'gemini-3.8-flash', 'vertex-gemini': 'gemini-3.8-flash', 'vertex-openai': 'gemini-3.8-flash',
  'openai-openai': 'gpt-5.5', 'azure-openai': 'gpt-4o', 'deepseek-openai': 'deepseek-v4-pro', 'moonshot-openai': 'kimi-k2.6',
  'openrouter-openai': 'anthropic/claude-sonnet-4.6', 'cohere-openai': 'command-a-03-2025',
};

const pick = (random, list) => list[random.below(list.length)];

function targetOf(vendor, dialect) {
  const name = `${vendor}-${dialect}`, usable = (m) => m.mode === 'chat' && !m.region && !(m.context < 8000) && !/\*|research|multi-agent|auto|router/.test(m.name);
  return { name, vendor, dialect, model: MODELS[name] ?? pick(new Generator(`${SEED} ${name}`), publishedLists().modelsOf(vendor).filter(usable)).name };
}

// --- the hosts' rules for a tool loop ---

const list = (value) => (Array.isArray(value) ? value : []);
// Each returns the steps of a history: {call, signed}, {result}, or {role} for anything else.
const chatSteps = (body) => body.messages.flatMap((m) => (m.role === 'tool' ? [{ result: m.tool_call_id }]
  : [{ role: m.role }, ...list(m.tool_calls).map((c) => ({ call: c.id, signed: c.extra_content?.google.thought_signature, reasoning: m.reasoning_content }))]));
const blockSteps = (messages, member, step) => messages.flatMap((m) => [m[member]].flat().map((b) => ({ role: m.role, ...step(b) })));
const STEPS = {
  chat: chatSteps,
  cohere: chatSteps,
  responses: (body) => body.input.map((item) => ({ role: item.role, [item.type === 'function_call' ? 'call' : 'result']: item.call_id })),
  messages: (body) => blockSteps(body.messages, 'content', (b) => ({ tool_use: { call: b.id }, tool_result: { result: b.tool_use_id } })[b.type]),
  converse: (body) => blockSteps(body.messages, 'content', (b) => ({ call: b.toolUse?.toolUseId, result: b.toolResult?.toolUseId })),
  gemini: (body) => blockSteps(body.contents, 'parts', (p) => ({ call: p.functionCall?.name, result: p.functionResponse?.name, signed: p.thoughtSignature })),
};

function faultOf({ vendor, api, body, model }) {
  const waiting = [];
  for (const { call, result, role, signed, reasoning } of STEPS[api](body)) {
    if (call) {
      if (waiting.length === 0 && !signed && /^(gemini|vertex)$/.test(vendor) && /gemini-3/.test(model)) return 'no signature';
      if (reasoning === undefined && api === 'chat' && /^(deepseek|moonshot)$/.test(vendor)) return 'no reasoning';
      if (vendor === 'mistral' && !/^[a-z\d]{9}$/i.test(call)) return 'invalid id';
      waiting.push(call);
    } else if (result) {
      if (!waiting.includes(result)) return 'no call';
      waiting.splice(waiting.indexOf(result), 1);
    } else if (waiting.length > 0 && /user|system|developer/.test(role)) {
      return 'no result';
    } else if (role === 'system' && api === 'messages' && /4.6/.test(model)) {
      return 'late system message';
    }
  }
  return waiting.length > 0 ? 'no result' : undefined;
}

// --- what only the client's own API has ---

// No JSON writer would spell these as they are. `history` follows the first message.
const ODD = '"n": 1.50e0 , "s":"\\u0041\\/"';
const OWN = {
  messages: {
    history: [`{"role":"assistant", "content":[{"type":"mcp_tool_use","id":"mcptoolu_1","name":"pay","server_name":"shop","input":{${ODD}}},
      {"type":"mcp_tool_result","tool_use_id":"mcptoolu_1","content":[]}, {"type":"text","text":"Paid.","citations":[{"type":"novel",${ODD}}]}]}`],
    part: `{"type":"novel", ${ODD}}`, tool: '{"name":"later", "defer_loading":true,"input_schema":{"type":"object"}}',
  },
  chat: {
    history: [`{"role":"assistant", "name":"clerk","content":"Paid.",${ODD}}`],
    part: `{"type":"novel", ${ODD}}`, tool: '{"type":"custom", "custom":{"name":"later","format":{"type":"text"}}}',
  },
  responses: {
    history: [`{"type":"mcp_call", "name":"pay","server_label":"shop","arguments":"{}","output":"Paid.",${ODD}}`, '{"role":"assistant", "content":"Paid."}'],
    part: `{"type":"novel", ${ODD}}`, tool: '{"type":"function", "name":"later","defer_loading":true,"parameters":{"type":"object"}}',
  },
  gemini: {
    history: [`{"role":"model", "parts":[{"executableCode":{${ODD}}},{"text":"Hm.","thought":true},{"text":"","thoughtSignature":"c2ln"}]}`],
    part: `{"novel":{${ODD}}}`, tool: '{"function_declarations":[ {"name":"later","behavior":"BLOCKING"}]}',
  },
};

// Returns the text of `body` with those parts, and the parts.
function withOwnParts(api, body) {
  const { history, part, tool } = OWN[api], parts = [part, tool, ...history], copy = structuredClone(body);
  const entries = copy.messages ?? copy.input ?? copy.contents, first = entries.findIndex((entry) => entry.role === 'user');
  entries.splice(first + 1, 0, ...history.map((_, i) => `@${i + 2}`), entries[first]);
  (entries.at(-1).content ?? entries.at(-1).parts).push('@0');
  copy.tools.push('@1');
  return [JSON.stringify(copy).replace(/"@(\d)"/g, (_, i) => parts[i]), parts];
}

test('another model continues a tool loop', { skip: listsMissing, timeout: 600000 }, async (t) => {
  const simulator = await Simulator.start(), cluster = await Cluster.start({ nodes: 1 });
  t.after(async () => { closeConnections(); await simulator.stop(); await cluster.stop(); });
  const targets = HOSTS.flatMap((vendor) => Object.keys(rulesOf(vendor).paths).map((dialect) => targetOf(vendor, dialect)));
  await allFeatures(cluster);
  await cluster.apply({ kind: 'team', name: 'loops', spec: {} }, ...targets.flatMap(({ name, vendor, dialect, model }) => [
    { kind: 'provider', name, spec: simulator.provider(vendor, { dialect }) },
    { kind: 'route', name, spec: { targets: [{ provider: name, model }], prompt_cache: { marks: 'never' } } }]));
  const { secret } = await cluster.key({ team: 'loops' }), pairs = new Set();
  let wire;
  simulator.server.on('request', (req) => {
    if (req.method !== 'POST') return;
    wire = '';
    req.on('data', (chunk) => { wire += chunk; });
  });

  // The errors have a wording that the gateway cannot know.
  async function send(seed, path, text, script = { text: 'Done.' }) {
    const faults = [];
    simulator.log = [];
    simulator.respond = (asked) => {
      if (!faultOf(asked)) return script;
      faults.push(faultOf(asked));
      throw new Refusal(400, `Check ${text.length} has failed.`);
    };
    const r = await post(cluster.nodes[0].gateway, path, { authorization: `Bearer ${secret}` }, Buffer.from(text));
    assert.equal(r.status, 200, `${seed}: ${faults} ${r.text} ${wire}`);
    return { body: JSON.parse(r.text), faults, api: simulator.log.at(-1).api };
  }

  async function run(target, api, fault, seed) {
    const random = new Generator(seed), client = clients[api], words = [];
    const word = () => words[words.push(`word${words.length}x`) - 1], text = () => [{ text: word() }];
    const setup = { system: text(), tools: [{ name: 'read', schema: { type: 'object', properties: { path: { type: 'string' } } } }], settings: { limit: 500 } };
    const history = client.turn({ role: 'user', parts: text() }), starter = pick(random, STARTERS.filter((name) => name !== target.name));
    for (let left = random.below(2); left >= 0; left--) {
      const [path, body] = client.request(setup, history, { model: starter, reasoning: true });
      const script = { reasons: random.below(2) === 0, text: word(), calls: Array.from({ length: 1 + random.below(3) }, () => ({ name: 'read', input: { path: word() } })) };
      const { entries, calls } = client.read((await send(seed, path, JSON.stringify(body), script)).body);
      assert.equal(calls.length, script.calls.length, seed);
      if (left === 0 && fault === 'interrupted call') calls.splice(random.below(calls.length), 1);
      if (left === 0 && fault === 'stray result') calls.push({ id: 'stray0001', name: 'gone' });
      history.push(...entries, ...client.turn({ role: 'user', parts: calls.length > 0 ? [] : text(), results: calls.map((call) => ({ ...call, parts: text() })) }));
    }
    if (fault === 'late system message') history.push(...client.turn({ role: 'system', parts: text() }));

    const [path, body] = client.request(setup, history, { model: target.name }), sent = await send(seed, path, JSON.stringify(body));
    assert.deepEqual(wire.match(/word\d+x/g).sort(), words.toSorted(), `${seed}: ${wire}`);
    assert.ok(sent.faults.length <= (fault !== 'none' && sent.api.replace('cohere', 'chat') === api ? 1 : 0), `${seed}: ${sent.faults}`);
    pairs.add(`${api} ${sent.api}`);
    if (sent.api !== api) return;

    const longer = [...history, ...client.turn({ role: 'user', parts: [{ text: word() + ' and so on'.repeat(random.below(2) * 2000) }] })];
    const [own, parts] = withOwnParts(api, client.request(setup, longer, { model: target.name })[1]);
    await send(seed, path, own);
    assert.deepEqual([...parts, ...words].filter((part) => !wire.includes(part)), [], `${seed}: ${wire.replaceAll(' and so on', '')}`);
  }

  for (const target of targets) {
    await t.test(`${target.model} at ${target.name}`, async () => {
      for (const api of Object.keys(clients)) {
        for (let i = 0; i < ROUNDS * FAULTS.length; i++) await run(target, api, FAULTS[i % FAULTS.length], `${SEED} ${target.name} ${api} ${i}`);
      }
    });
  }
  assert.equal(pairs.size, Object.keys(clients).length * Object.keys(STEPS).length, [...pairs].join(', '));
});
