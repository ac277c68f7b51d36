// `quoratectl provider test --full` against the vendor simulator, with and without planted deviations.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { keyOf, listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const options = { skip: listsMissing };
let cluster, simulator, proxy, deviation = {};

// A model that does what it is asked.
function obey({ body }) {
  const sent = JSON.stringify(body);
  if (sent.includes('prime numbers')) return { text: 'Two is', outputTokens: 500 };
  if (sent.includes('seat_of_government')) {
    const tool = /"name":"(\w+)"/.exec(JSON.stringify(body.tools ?? body.toolConfig ?? ''))?.[1], input = { seat_of_government: 'Paris' };
    return tool ? { calls: [{ name: tool, input }] } : { text: JSON.stringify(input) };
  }
  if (sent.includes('get_weather') && !sent.includes('Sunny')) return { calls: [{ name: 'get_weather', input: { city: 'Paris' } }] };
  return { text: 'Paris.' };
}

// Stands before the simulator, and plants the deviation: it may reject or edit a request, and edit a whole response.
async function deviate(req, res) {
  const body = JSON.parse(await text(req)), rejection = deviation.rejects?.(body, req.headers);
  if (rejection) return res.writeHead(400, { 'content-type': 'application/json' }).end(JSON.stringify({ error: { message: rejection } }));
  deviation.request?.(body);
  const reply = await fetch(simulator.url + req.url, { method: 'POST', headers: { authorization: req.headers.authorization }, body: JSON.stringify(body) });
  let bytes = await reply.text();
  if (reply.ok && !body.stream && deviation.response) {
    const response = JSON.parse(bytes);
    deviation.response(response, body);
    bytes = JSON.stringify(response);
  }
  return res.writeHead(reply.status, { 'content-type': reply.headers.get('content-type') }).end(bytes);
}

before(async () => {
  if (listsMissing) return;
  [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 1 }), Simulator.start()]);
  simulator.respond = obey;
  proxy = http.createServer(deviate);
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
});
after(async () => {
  proxy?.close();
  await cluster?.stop();
  await simulator?.stop();
});

async function check(provider, model, ...more) {
  const { code, out, err } = await cluster.ctl('provider', 'test', provider, model, '--full', '-o', 'json', ...more);
  assert.ok(out, err);
  const report = JSON.parse(out), failed = report.checks.filter((c) => c.result === 'FAIL');
  return { ...report, code, err, failed: failed.map((c) => c.check), details: failed.map((c) => c.detail).join('\n') };
}

// Returns the name of a new provider that has the deviation.
let planted = 0;
async function plant(how, more = {}) {
  const name = `host${planted++}`, { base_url: url, api_key: key } = simulator.provider('openai');
  deviation = how;
  await cluster.apply({ kind: 'provider', name, spec: { dialect: 'openai', api_key: key, max_tokens_field: 'max_tokens', ...more,
    base_url: `http://127.0.0.1:${proxy.address().port}${new URL(url).pathname}` } });
  // The name reveals no family, so only the test can find out what the model accepts.
  await cluster.apply({ kind: 'model', name: `${name}/house-model`, spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 2 } });
  deviation = { ...how, request(body) { how.request?.(body); body.model = 'gpt-4.1-mini'; } };
  return name;
}

for (const [vendor, model] of [['openai', 'gpt-5.4'], ['anthropic', 'claude-sonnet-4-5'], ['gemini', 'gemini-2.5-flash'],
  ['bedrock', 'us.anthropic.claude-haiku-4-5-20251001-v1:0'], ['xai', 'grok-3-mini']]) {
  test(`${vendor} passes, and the test costs what it says`, options, async () => {
    await cluster.apply({ kind: 'provider', name: vendor, spec: simulator.provider(vendor) });
    const report = await check(vendor, model), bill = simulator.bill((entry) => entry.vendor === vendor);
    assert.deepEqual([report.code, report.corrections, report.checks.length], [0, [], 9], JSON.stringify(report.checks));
    assert.ok(report.checks.every((c) => c.result === 'pass' || c.check === 'second turn with reasoning'), JSON.stringify(report.checks));
    assert.match(report.err, /costs at most 0\.25 USD/);
    assert.ok(bill > 0 && bill <= 0.25 && Math.abs(report.cost_usd - bill) < bill / 100, `${report.cost_usd} against ${bill}`);
  });
}

const reasons = (response, body) => { if (body.reasoning_effort) response.choices[0].message.reasoning_content = 'The user asks about Paris.'; };
const DEVIATIONS = [
  { check: 'streaming', detail: /stream_options/, correction: ['provider', { stream_usage: false }],
    rejects: (body) => body.stream_options && 'Unrecognized request argument supplied: stream_options' },
  { check: 'tools', detail: /rejects a required tool call/, correction: ['model', { profile: { forced_tool_use: false } }],
    rejects: (body) => body.tool_choice === 'required' && 'This model does not support this tool_choice' },
  { check: 'structured output', detail: /does not enforce it/, correction: ['model', { profile: { structured_output: false } }],
    request: (body) => { if (body.response_format?.type === 'json_schema') delete body.response_format; } },
  { check: 'output limit', detail: /can exceed a hard budget/, correction: ['provider', { max_tokens_field: 'max_completion_tokens' }],
    request: (body) => { delete body.max_tokens; } },
  { check: 'second turn with reasoning', detail: /reasoning_effort/, correction: ['model', { profile: { effort_with_tools: false } }], response: reasons,
    rejects: (body) => body.tools && (body.reasoning_effort ?? 'none') !== 'none' && 'Function tools with reasoning_effort are not supported' },
  { check: 'second turn with reasoning', detail: /signature/, response: reasons,
    rejects: (body) => body.reasoning_effort && body.messages.length > 1 && 'Function call is missing a signature' },
  { check: 'usage', detail: /reports no token counts/, response: (response) => { delete response.usage; } },
  { check: 'output limit', detail: /400 reasoning tokens are outside the limit/, response: ({ usage }) => { usage.total_tokens += 400; } },
];

for (const how of DEVIATIONS) {
  test(`it names the deviation in ${how.check}: ${how.detail.source}`, options, async () => {
    const provider = await plant(how), report = await check(provider, 'house-model');
    assert.deepEqual([report.code, report.failed], [1, [how.check]], JSON.stringify(report.checks));
    assert.match(report.details, how.detail);
    assert.equal(report.corrections.length, how.correction ? 1 : 0);
    if (!how.correction) return;

    const [kind, change] = how.correction, { spec } = await cluster.admin('GET', `${kind}s/${encodeURIComponent(report.corrections[0].name)}`);
    assert.deepEqual(report.corrections[0].spec, { ...spec, ...change });
    const { out } = await cluster.ctl('provider', 'test', provider, 'house-model', '--full'), file = path.join(cluster.dir, 'corrections.yaml');
    fs.writeFileSync(file, out.slice(out.indexOf('# Apply')));
    assert.equal((await cluster.ctl('apply', '-f', file)).code, 0, out);
    const corrected = await check(provider, 'house-model');
    assert.deepEqual([corrected.code, corrected.failed], [0, []], JSON.stringify(corrected.checks));
  });
}

test('saved exchanges have what the provider got and sent, but no secret', options, async () => {
  const provider = await plant({ rejects: (body, headers) => body.tools && `Bad: ${headers.authorization} ${headers['x-account']} ${headers['x-account'].slice(0, -2)}... \ud800` }, { headers: { 'x-account': 'account-of-the-test' } });
  const file = path.join(cluster.dir, 'saved.json');
  await check(provider, 'house-model', '--save', file);
  const saved = fs.readFileSync(file, 'utf8'), exchanges = JSON.parse(saved).requests.flatMap((r) => r.result.exchanges);
  assert.match(exchanges[0].request, /"max_tokens":1024/);
  assert.match(exchanges.find((e) => e.status === 400).response, /Bad: Bearer \*+ \*+ \*+\.\.\./);
  for (const secret of [keyOf('openai'), 'account-of-the-test', cluster.token]) assert.ok(!saved.includes(secret), secret);
});

test('no request is sent that could exceed --budget', options, async () => {
  const provider = await plant({}), sent = simulator.log.length, report = await check(provider, 'house-model', '--budget', '0.001usd');
  assert.deepEqual([report.code, simulator.log.length], [1, sent]);
  assert.match(report.checks[0].detail, /could exceed --budget/);
});
