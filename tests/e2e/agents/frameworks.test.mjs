// Real Python frameworks, with their defaults and under `quoratectl run`, use current models through each vendor's client.
//
// AGENT_CELLS=PATTERN runs only the cells whose "FRAMEWORK CLIENT:MODEL" matches.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { run } from '../lib/agents/programs.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { grant } from '../lib/mcp-client.mjs';
import { python } from '../lib/python.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const MODELS = { openai: 'gpt-6.2-sol', anthropic: 'claude-sonnet-5-6', google: 'gemini-3.8-flash' };
const cellsOf = (clients) => clients.flatMap((client) => Object.values(MODELS).map((model) => `${client}:${model}`));
const CELLS = cellsOf(Object.keys(MODELS));
// LlamaIndex's OpenAI client takes only the names in its own list. Routes with such names lead to other vendors.
const ROUTES = { 'gpt-4o': { provider: 'anthropic', model: MODELS.anthropic }, 'gpt-4.1': { provider: 'gemini', model: MODELS.google } };
const LLAMAINDEX = ['openai:gpt-6.1-sol', ...Object.keys(ROUTES).map((name) => `openai:${name}`), ...cellsOf(['google'])];
const FRAMEWORKS = { instructor: CELLS, llamaindex: LLAMAINDEX, agno: CELLS, adk: CELLS, pydantic_ai: CELLS, langchain: CELLS };
const HINT = ['env', '-u', 'ANTHROPIC_AUTH_TOKEN'];

// The model gives a structure only if the request has its schema, and writes text whenever it may.
function play({ body }) {
  const said = JSON.stringify([body.system, body.instructions, body.systemInstruction, body.messages, body.input, body.contents]);
  const tools = (body.tools ?? []).flatMap((tool) => tool.functionDeclarations ?? tool.function ?? tool), isCity = (x) => /districts/.test(JSON.stringify(x));
  const format = body.output_config?.format ?? body.output_format ?? body.response_format ?? body.text?.format ?? body.generationConfig;
  const city = { name: 'Paris', size: 'large', districts: ['Louvre'], mayor: { age: said.includes('Err once.') && !said.includes('greater than or equal') ? 5 : 50 } };
  const call = (name, input) => (format?.schema?.properties?.arguments_json ? { text: JSON.stringify({ tool: name, arguments_json: JSON.stringify(input) }) } : { calls: [{ name, input }] });
  if (tools.some((tool) => tool.name === 'weather') && !said.includes('Drizzle in Paris')) return call('weather', { city: 'Paris' });
  if (tools.some(isCity) && !isCity(format)) return call(tools.find(isCity).name, city);
  if (isCity(format) || isCity(said)) return { text: JSON.stringify(city) };
  return { text: said.includes('Drizzle in Paris') ? 'It drizzles.' : 'Hello from the model.' };
}

test('frameworks with their defaults', { timeout: 1800000, skip: listsMissing || (!python('frameworks') && 'the frameworks are not installed') }, async (t) => {
  const [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 3 }), Simulator.start()]);
  t.after(() => Promise.all([cluster.stop(), simulator.stop()]));
  simulator.respond = (request) => ({ ...play(request), reasons: true });
  await cluster.apply(...['openai', 'anthropic', 'gemini'].map((name) => ({ kind: 'provider', name, spec: simulator.provider(name) })),
    ...Object.entries(ROUTES).map(([name, target]) => ({ kind: 'route', name, spec: { targets: [target] } })));
  const key = await cluster.until('a key can delegate', () => grant(cluster, 'apps', {}, { can: ['delegate'] }));
  const env = { QUORATE_GATEWAYS: cluster.gatewayUrl(cluster.nodes[0]), QUORATE_KEY: key, AGNO_TELEMETRY: 'false', LANGSMITH_TRACING: 'false' };
  function start(wrapper, ...args) {
    const home = fs.mkdtempSync(path.join(cluster.dir, 'home-')), script = path.join(import.meta.dirname, '../lib', 'agents', 'framework_defaults.py');
    const argv = [path.join(path.dirname(binary), 'quoratectl'), 'run', '--budget', '2usd', '--', ...wrapper, python('frameworks'), script, ...args];
    return run({ start: () => ({ argv, env }) }, { home, cwd: home, timeout: 600000 });
  }
  for (const [name, all] of Object.entries(FRAMEWORKS)) {
    const cells = all.filter((cell) => `${name} ${cell}`.match(process.env.AGENT_CELLS ?? ''));
    if (cells.length === 0) continue;
    await t.test(name, async () => {
      if (name === 'agno') assert.match((await start([], name, `anthropic:${MODELS.anthropic}`)).printed, new RegExp(`leave one out: .* ${HINT.join(' ')} `));
      simulator.log.length = 0;
      const { error, printed } = await start(name === 'agno' ? HINT : [], name, ...cells), passed = printed.match(/^PASSED/gm)?.length;
      console.log(`${name}: ${passed} checks passed`);
      assert.ok(!error && !/^FAILED/m.test(printed) && passed >= 3 * cells.length, printed);
      assert.deepEqual(simulator.log.flatMap((entry) => entry.refusal ?? []), []);
      assert.ok(Math.abs(/spent (?:at least )?([\d.]+) of 2 USD/.exec(printed)[1] - simulator.bill()) < 0.01, printed);
    });
  }
});
