// Tests that an erasure never removes another user's record, and reports whatever it leaves of its user's calls. The calls
// overlap and are retried, and the applications' clocks are up to two seconds off. SEED and CALLS choose other and more calls.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import { text } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from '../lib/cluster.mjs';
import { random } from '../lib/query-model.mjs';
import { post, teamsWithKeys, untilJoined } from '../lib/records.mjs';

const g = random(Number(process.env.SEED ?? 1));
const CALLS = Number(process.env.CALLS ?? 90);
const USERS = ['ada', 'bob', 'cy'];
const TEMPLATE = 'Answer from these "notes".\n'.repeat(40);
const LARGE = 1; // This seed gets a response that exceeds the sockets' buffers.
const usage = { prompt_tokens: 30, completion_tokens: 4 };
let c, keys, nResponses = 0;

// The request's `seed` is how long the response takes, or 0 for a failure.
const server = http.createServer(async (req, res) => {
  const { seed, stream } = JSON.parse(await text(req) || '{}'), id = `chatcmpl-${++nResponses}`;
  await pause(seed ?? 0);
  res.writeHead(seed ? 200 : 422, { 'content-type': seed && stream ? 'text/event-stream' : 'application/json' });
  const body = JSON.stringify(seed ? { id, usage, choices: [{ index: 0, [stream ? 'delta' : 'message']: { content: seed === LARGE ? 'Noted.'.repeat(2e6) : 'Noted.' }, finish_reason: 'stop' }] }
    : { error: { message: 'Try again.' } });
  res.end(seed && stream ? `data: ${body}\n\ndata: [DONE]\n\n` : body);
});

const messages = (content) => [{ role: 'user', content }];
const INPUTS = {
  plain: (prompt) => ({ 'input.value': prompt }),
  langfuse: (prompt) => ({ 'langfuse.observation.input': JSON.stringify(messages(prompt)) }),
  genai: (prompt) => ({ 'gen_ai.input.messages': JSON.stringify([{ role: 'user', parts: [{ type: 'text', content: prompt }] }]) }),
  openinference: (prompt) => ({ 'llm.input_messages.0.message.role': 'user', 'llm.input_messages.0.message.content': prompt }),
  openllmetry: (prompt) => ({ 'gen_ai.prompt.0.role': 'user', 'gen_ai.prompt.0.content': prompt }),
};
const DAMAGED = {
  none: () => ({}),
  truncated: (prompt) => ({ 'input.value': JSON.stringify(messages(prompt)).slice(0, -4) }),
  masked: () => INPUTS.langfuse('[MASKED]'),
  reworded: () => INPUTS.langfuse('Something else'),
};

// All choices are made before any call runs, so that the seed decides them.
function plan(isClear) {
  const marker = `Is ${g.hex(8)} known to ann@example.com?`, input = g.pick(Object.values(isClear ? INPUTS : { ...INPUTS, ...DAMAGED }));
  return { user: g.pick(USERS), trace: g.hex(32), root: g.hex(16), span: g.hex(16), input,
    prompt: g.pick([marker, TEMPLATE + marker, ...isClear ? [] : ['Yes', TEMPLATE + marker + TEMPLATE]]),
    tries: g.pick([[1], [1], [0, 1], [0, 0, 1], [0, 0]]).map((ok) => ok * (20 + g.below(200))), backoff: g.pick([20, 300, 1100]),
    reports: g.pick(['nothing', 'nothing', 'tokens', 'id']), start: g.below(1500), skew: g.below(3981) - 1990,
    names: g.pick(['root', 'span', 'both']), isLate: g.below(3) === 0, requests: [] };
}

async function run(call, key) {
  await pause(call.start);
  const from = Date.now(), stream = call.reports === 'nothing', isOk = call.tries.at(-1) > 0;
  let body;
  for (const [i, seed] of call.tries.entries()) {
    if (body) await pause(call.backoff);
    const response = await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/chat/completions`, { method: 'POST',
      headers: { authorization: `Bearer ${key}`, ...(call.names === 'both' && { 'x-quorate-user': call.user }) },
      body: JSON.stringify({ model: 'p/m', seed, stream, user: call.senders?.[i], messages: messages(call.prompt) }) });
    if (seed === LARGE) await pause(300); // It delays the request's end, as a stall of the node does.
    body = await response.text();
    assert.equal(response.ok, seed > 0, body);
    call.requests.push(response.headers.get('x-request-id'));
    // A node times a request after it has sent the response, and may lose its core in between. Beyond PAIRING_SLACK_US, the
    // request would overlap the next try. The only worker responds to this after it has taken the time.
    await (await fetch(`${c.gatewayUrl(c.nodes[0])}/readyz`)).text();
  }
  const span = (spanId, parentSpanId, attributes) => ({ traceId: call.trace, spanId, parentSpanId, name: 'chat', status: { code: isOk ? 1 : 2 },
    startTimeUnixNano: `${from + call.skew}000000`,
    attributes: Object.entries(attributes).map(([k, v]) => ({ key: k, value: typeof v === 'number' ? { intValue: v } : { stringValue: v } })) });
  call.spans = [span(call.root, '', { 'user.id': call.user }),
    span(call.span, call.root, { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'p/m', ...call.input(call.prompt),
      ...(call.names === 'span' && { 'user.id': call.user }),
      ...(isOk && !stream && { 'gen_ai.usage.input_tokens': usage.prompt_tokens, 'gen_ai.usage.output_tokens': usage.completion_tokens }),
      ...(isOk && call.reports === 'id' && { 'gen_ai.response.id': JSON.parse(body).id }) })];
}

// Ends each call's spans with its last request. If this process took the time, its own lag would add to the planned skew, and
// could exceed the two seconds that are tolerated.
async function endSpans(team, calls) {
  const requests = await c.until('the requests are stored', async () => {
    const { items } = await c.admin('POST', 'query', { from: 'requests', filter: `team=${team}`, limit: 10000 });
    const byId = new Map(items.map((x) => [x.id, x]));
    return calls.every((x) => x.requests.every((id) => byId.has(id))) && byId;
  });
  for (const call of calls) {
    const last = requests.get(call.requests.at(-1)), end = Math.ceil((last.at_us + (call.tries.at(-1) === LARGE ? last.first_byte_us : last.total_us)) / 1000);
    for (const span of call.spans) span.endTimeUnixNano = `${end + call.skew}000000`;
  }
}

// Returns the ids of the team's requests and spans.
async function stored(team) {
  const requests = await c.admin('POST', 'query', { from: 'requests', filter: `team=${team}`, limit: 10000 });
  const response = await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/projects/default/spans?limit=1000`, { headers: { authorization: `Bearer ${keys[team]}` } });
  return new Set([...requests.items.map((x) => x.id), ...(await response.json()).data.map((x) => x.context.span_id)]);
}

async function check(team, isClear) {
  const calls = Array.from({ length: CALLS }, () => plan(isClear));
  await Promise.all(calls.map((call) => run(call, keys[team])));
  await endSpans(team, calls);
  for (const isLate of [false, true]) {
    await post(c, c.nodes[0], keys[team], '/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans: calls.filter((x) => x.isLate === isLate).flatMap((x) => x.spans) }] }] });
    await untilJoined(c);
  }
  for (const [n, user] of USERS.entries()) {
    const { kept } = await c.admin('DELETE', `requests?user=${user}&team=${team}`);
    const reported = kept.find((x) => x.what === 'unattributed')?.ids ?? [];
    const ids = await c.until('the spans are erased', async () => stored(team).then((all) => !calls.some((x) => x.user === user && all.has(x.root)) && all));
    assert.ok(!kept.some((x) => x.what === 'unchecked'));
    for (const call of calls) {
      const own = [...call.requests, call.root, call.span], about = JSON.stringify({ ...call, spans: 0, prompt: call.prompt.length, input: call.input.name });
      if (call.user === user) assert.deepEqual(own.filter((id) => ids.has(id) && !reported.includes(id)), [], `kept in silence: ${about}`);
      if (USERS.indexOf(call.user) > n) assert.deepEqual(own.filter((id) => !ids.has(id)), [], `erased with ${user}: ${about}`);
    }
    if (isClear) assert.deepEqual(reported, []);
  }
}

// After a keep-alive, a failure would abort the stream instead of having a status.
before(async () => {
  [c] = await Promise.all([Cluster.start({ nodes: 1, limits: 'lame_duck: 0s, quiet: 0s' }), once(server.listen(0, '127.0.0.1'), 'listening')]);
  keys = await teamsWithKeys(c, { unrecorded: { protect_records: true }, redacted: { record_content: true, protect_records: true }, unclear: { record_content: true }, named: {} });
  await c.apply({ kind: 'provider', name: 'p', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${server.address().port}`, allow_private: true } },
    { kind: 'guardrail', name: 'mail', spec: { match: { team: 'redacted' }, checks: [{ type: 'pii', action: 'redact', entities: ['email'] }] } });
});
after(async () => {
  await c?.stop();
  server.closeAllConnections();
  server.close();
});

test('distinct prompts attribute every try, although no content is recorded', () => check('unrecorded', true));
test('distinct prompts attribute every try, although a guardrail redacts them', () => check('redacted', true));
test('equal, altered and missing prompts are reported instead of guessed', () => check('unclear', false));

// The span covers requests whose bodies name the `senders`. Nobody else's calls are traced.
async function traced(more) {
  const call = { ...plan(true), user: g.hex(8), start: 0, skew: 0, backoff: 0, names: 'span', ...more };
  await run(call, keys.named);
  await endSpans('named', [call]);
  await post(c, c.nodes[0], keys.named, '/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans: call.spans }] }] });
  await untilJoined(c);
  return call;
}

async function fates(call) {
  const { kept } = await c.admin('DELETE', `requests?user=${call.user}&team=named`), reported = kept.find((x) => x.what === 'unattributed')?.ids ?? [];
  const ids = await c.until('the spans are erased', async () => stored('named').then((all) => !all.has(call.root) && !all.has(call.span) && all));
  return call.requests.map((id) => (!ids.has(id) ? 'erased' : reported.includes(id) ? 'reported' : 'kept'));
}

test('a failed request with the same prompt is a try only if its body names the same user', async () => {
  assert.deepEqual(await fates(await traced({ tries: [0, 20], reports: 'id', senders: ['alias', 'alias'] })), ['erased', 'erased']);
  assert.deepEqual(await fates(await traced({ tries: [0, 20], reports: 'id', senders: ['bob', 'alias'] })), ['reported', 'erased']);
});

test('a try is erased although the node takes the end of the next one late', async () => {
  assert.deepEqual(await fates(await traced({ tries: [0, LARGE], reports: 'id' })), ['erased', 'erased']);
});

for (const names of ['span', 'root']) {
  test(`a guess does not give a request to the user of the ${names}`, async () => {
    const call = await traced({ tries: [20], reports: 'nothing', input: DAMAGED.none, senders: ['dee'], names });
    const { groups } = await c.admin('POST', 'query', { from: 'records', filter: `trace=${call.trace} type=generation`, group: 'user', measures: 'count' });
    assert.deepEqual(groups.map((x) => [x.user, x.count]), [['dee', 1]]);
    assert.deepEqual(await fates(call), ['reported']);
  });
}

test("requests are reported however far the application's clock is off", async () => {
  const calls = await Promise.all([[-3600000, 'nothing'], [-90000, 'tokens'], [3600000, 'tokens'], [-600000, 'id']].map(([skew, reports]) => traced({ tries: [0, 20], skew, reports })));
  for (const call of calls) assert.deepEqual(await fates(call), ['reported', call.reports === 'id' ? 'erased' : 'reported'], `${call.skew}`);
});
