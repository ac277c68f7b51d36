// Tests how requests are fitted into a small hard budget: the floor of a lowered limit, waiting in line, the allowance and refusals.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import http from 'node:http';
import test, { after } from 'node:test';
import { metric } from '../lib/chat.mjs';
import { allFeatures, closeConnections, keys, send } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';

// The mock holds a request whose text starts with "hold" until it is released, and drops one that says "drop".
const asked = [];
const server = http.createServer(async (req, res) => {
  if (refusesList(req, res)) return;
  const parts = [];
  for await (const part of req) parts.push(part);
  const body = JSON.parse(Buffer.concat(parts)), text = body.input ?? body.messages[0].content;
  const output = text === 'think' ? 100000 : 10;
  const release = () => res.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(body.input
    ? { data: [{ index: 0, embedding: [1] }], usage: { prompt_tokens: 1, total_tokens: 1 } }
    : { model: body.model, choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }],
      usage: { prompt_tokens: 10, completion_tokens: output } }));
  asked.push({ text, limit: body.max_tokens ?? body.max_completion_tokens, release });
  if (text === 'drop') res.destroy();
  else if (!text.startsWith('hold')) release();
});
await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
const cluster = await Cluster.start({ nodes: 1 }), [node] = cluster.nodes;
after(async () => { closeConnections(); server.closeAllConnections(); server.close(); await cluster.stop(); });
await allFeatures(cluster);
const provider = (name) => ({ kind: 'provider', name, spec: { behaves_as: name, base_url: `http://127.0.0.1:${server.address().port}/v1`,
  allow_private: true, api_key: { value: 'mock-credential' }, probe_usd_per_day: 0 } }); // A probe would count as a call.
const model = (name, spec) => ({ kind: 'model', name, spec: { input_usd_per_mtok: 0, max_output_tokens: 128000, ...spec } });
await cluster.apply(provider('xai'), provider('openrouter'),
  model('xai/plain', { output_usd_per_mtok: 20, reasoning_bounded: true }), // The floor costs 0.08 USD.
  model('xai/dear', { output_usd_per_mtok: 200, reasoning_bounded: true }), // 4,000 tokens cost 0.8 USD, and are never lowered.
  model('xai/thinker', { output_usd_per_mtok: 6, max_input_tokens: 500000 }), // Its reasoning may cost 3 USD.
  model('xai/fee', { output_usd_per_mtok: 0, request_usd: 3, reasoning_bounded: true }),
  model('xai/endless', { output_usd_per_mtok: 6 }),
  model('xai/vectors', { input_usd_per_mtok: 1000, output_usd_per_mtok: 0 }));

let teams = 0;
const budget = (name, match, spec) => ({ kind: 'budget', name, spec: { match, unit: 'usd', window: { every: 'once' }, ...spec } });
async function team(spec, second = undefined) {
  const name = `t${teams++}`;
  await cluster.apply({ kind: 'team', name, spec: {} }, budget(name, { team: name }, spec),
    ...second ? [budget(`${name}-second`, { team: name }, second)] : []);
  const { secret } = await cluster.key({ team: name, can: ['delegate', 'read'] });
  await cluster.until('the key is known', async () => (await send(node, secret, 'GET', '/v1/models')).status === 200);
  asked.length = 0;
  return secret;
}
const ask = (key, name, text, more = {}) => send(node, key, 'POST', '/v1/chat/completions', { model: name, messages: [{ role: 'user', content: text }], ...more });
const greet = (key, name, text = 'Hi') => ask(key, name, text, { max_tokens: 1000 });
const arrived = (n) => cluster.until(`the provider has ${n} requests`, async () => asked.length >= n);
const recordOf = (r) => cluster.until('it is recorded', () => cluster.admin('GET', `requests/${r.headers['x-request-id']}`).catch(() => null));
const child = async (parent, more) => (await keys(node, parent, 'POST', '', { amount: '2usd', ...more })).body.key;
// Starts a request, and returns once it waits in line.
async function inLine(start) {
  const waits = () => metric(cluster, node, 'budget_waits_total'), before = await waits(), response = start();
  await cluster.until('it waits', async () => await waits() > before);
  return { response };
}
function refused({ status, body }, expected, ...texts) {
  assert.equal(status, expected, JSON.stringify(body));
  for (const text of texts) assert.match(body.error.message, text);
}

async function explained(r, message, why) {
  refused(r, 429, message);
  assert.match((await recordOf(r)).why, why);
}

test('a refusal does not blame the prompt if the output alone is too expensive', async () => {
  const key = await team({ limit: 0.0008, clamp: true });
  await explained(await ask(key, 'xai/plain', 'Hi', { max_tokens: 50 }), /Ask your operator/, /for the output\. Ask your operator to raise the budget/);
});

test('a refusal says why a limit that would fit is not clamped to', async () => {
  await explained(await ask(await team({ limit: 0.002, clamp: true }), 'xai/plain', 'Hi'), /max_tokens \d+ would fit/, /Clamping does not go below 256 tokens\./);
  await explained(await ask(await team({ limit: 0.000001, clamp: true }), 'xai/plain', 'Hi'), /^(?!.*would fit)/, /Clamping does not go below 256 tokens\./);
});

test('the length of a link to audio does not bound its cost', async () => {
  await cluster.apply(model('xai/listener', { input_usd_per_mtok: 10, output_usd_per_mtok: 0, max_input_tokens: 500000, reasoning_bounded: true }));
  const key = await team({ limit: 1 });
  const hear = (url) => ask(key, 'xai/listener', '', { max_tokens: 10,
    messages: [{ role: 'system', content: 'Listen' }, { role: 'user', content: [{ type: 'audio_url', audio_url: { url } }] }] });
  assert.equal((await hear('data:audio/wav;base64,UklGRg==')).status, 200);
  assert.equal((await hear(`data:audio/wav;base64,${'AAAA'.repeat(20000)}`)).status, 200);
  refused(await hear(`http://127.0.0.1:${server.address().port}/hour.wav`), 429, /whole context/);
});

test('a request waits for its limit, and a lowered limit is named', async () => {
  const key = await team({ limit: 0.88, clamp: true });
  const first = ask(key, 'xai/dear', 'hold', { max_tokens: 4096 });
  await arrived(1);
  const second = await inLine(() => ask(key, 'xai/plain', 'second')); // 3,000 tokens would fit beside the first.
  assert.equal((await ask(key, 'xai/plain', 'small', { max_tokens: 10 })).status, 200, 'a tiny request passes the line');
  asked[0].release();
  const [whole, lowered] = await Promise.all([first, second.response]), { limit } = asked.find((a) => a.text === 'second');
  assert.equal(whole.headers['x-quorate-max-tokens'], undefined);
  assert.ok(limit > 5400 && limit <= 5500, `${limit} tokens`);
  assert.equal(lowered.headers['x-quorate-max-tokens'], String(limit));
  const record = await recordOf(lowered);
  assert.match(record.why, new RegExp(`lowered to ${limit} tokens to fit the budget \\w+\\.$`));
  assert.equal(Number(record.reserved_usd), limit * 20 / 1e6);
});

test('requests wait for reserved money in order of arrival', async () => {
  const key = await team({ limit: 4, clamp: true }), all = [greet(key, 'xai/thinker', 'hold 0')];
  await arrived(1);
  for (let i = 1; i < 6; i++) all.push((await inLine(() => greet(key, 'xai/thinker', `hold ${i}`))).response);
  for (let i = 0; i < 6; i++) {
    await arrived(i + 1);
    assert.deepEqual([asked.length, asked[i].text, asked[i].limit], [i + 1, `hold ${i}`, 1000]);
    asked[i].release();
  }
  assert.deepEqual((await Promise.all(all)).map((r) => r.status), Array(6).fill(200));
});

test('a request that has no output limit to lower waits too', async () => {
  const key = await team({ limit: 1, clamp: true }), first = ask(key, 'xai/dear', 'hold', { max_tokens: 4000 });
  await arrived(1);
  const vectors = await inLine(() => send(node, key, 'POST', '/v1/embeddings', { model: 'xai/vectors', input: 'word '.repeat(100) }));
  asked[0].release();
  assert.deepEqual([(await first).status, (await vectors.response).status], [200, 200]);
});

test("a wait that the client's deadline shortens ends with a refusal that names what is reserved, not with a lower limit", async () => {
  for (const clamp of [true, false]) {
    const key = await team({ limit: 1, clamp }), first = ask(key, 'xai/dear', 'hold', { max_tokens: 4000 });
    await arrived(1);
    const late = await send(node, key, 'POST', '/v1/chat/completions',
      { model: 'xai/dear', max_tokens: 1500, messages: [{ role: 'user', content: 'late' }] }, { 'x-quorate-timeout-ms': '6000' });
    refused(late, 429, /needs 0\.3 USD, and the budget has 1 USD left, including 0\.8 USD reserved/);
    assert.equal(late.body.error.code, 'budget_reserved');
    asked[0].release();
    await first;
  }
});

test('a refusal names the amounts, the largest part and the cure', async () => {
  const key = await team({ limit: 2, clamp: true });
  await explained(await ask(key, 'xai/thinker', 'Hi'), /has 2 USD left, and the request needs 3\.01 USD.*set allowance on the budget t\d+\. An admin can run: /,
    /needs 3\.01 USD, and the budget has 2 USD left, including 0 USD reserved\. The largest part is 3 USD for hidden reasoning/);
  refused(await greet(await child(await team({ limit: 50 })), 'xai/thinker'), 429, /has 2 USD left.*needs 3\.01 USD\. /, /run --allowance/);
  assert.match((await recordOf(await greet(key, 'xai/thinker'))).why, /\.\.\. xai: The budget .* on the budget t\d+\. No provider was called\.$/);
  const fee = await greet(key, 'xai/fee');
  await explained(fee, /^(?!.*largest part)/, /largest part is 3 USD for the prompt and the model's fee per request\./);
  assert.match((await recordOf(fee)).why, /No provider was called\.$/);
  await cluster.until('it is explained', async () => /^xai\/fee +skipped /m.test((await cluster.ctl('explain', fee.headers['x-request-id'])).out));
  refused(await greet(key, 'openrouter/openrouter/auto'), 429, /A router counts as the most expensive model.*set allowance/);
  refused(await greet(key, 'xai/endless'), 400, /no known limit.*or allowance on the budget/);
});

test("a refusal does not reveal what is left of another's budget", async () => {
  const key = await team({ limit: 50 });
  await cluster.apply(model('xai/shared', { output_usd_per_mtok: 1000, reasoning_bounded: true }), budget('shared', { model: 'shared' }, { limit: 0.77, clamp: false }));
  const r = await cluster.until('the budget applies', async () => { const x = await greet(key, 'xai/shared'); return x.status === 429 && x; });
  refused(r, 429, /The request needs 1 USD\. /);
  assert.doesNotMatch(JSON.stringify(r.body), /0\.77/);
});

test('an allowance stands for reasoning and routers, and the actual cost is charged', async () => {
  const key = await team({ limit: 2, allowance: 0.25 });
  const thought = await greet(key, 'xai/thinker', 'think');
  assert.equal(thought.headers['x-quorate-cost-usd'], '0.6');
  assert.equal((await recordOf(thought)).reserved_usd, '0.256');
  assert.equal((await recordOf(await greet(key, 'xai/plain'))).reserved_usd, '0.02', 'a tight bound stays');
  assert.equal((await greet(key, 'xai/endless')).status, 200);
  assert.equal((await recordOf(await greet(key, 'openrouter/openrouter/auto'))).reserved_usd, '0.25148', 'with its prompt');
  const dropped = await recordOf(await greet(await team({ limit: 5, allowance: 0.25 }), 'xai/thinker', 'drop'));
  assert.equal(Number(dropped.cost_usd), 0);
  await cluster.until('the allowance is in doubt', async () =>
    Number((await cluster.admin('GET', `budgets/t${teams - 1}/status`)).doubt).toFixed(3) === (0.256 * dropped.attempts).toFixed(3));
  const larger = await team({ limit: 50, allowance: 10 });
  assert.equal((await recordOf(await greet(larger, 'xai/thinker'))).reserved_usd, '3.006', 'a bound below the allowance stays');
});

test('hosted_tool_allowance covers neither', async () => {
  const key = await team({ limit: 2, hosted_tool_allowance: 0.25 });
  refused(await greet(key, 'xai/thinker'), 429, /set allowance on the budget t\d+ in place of hosted_tool_allowance/);
  refused(await greet(await child(key, { own_tool_allowance: 0.25 }), 'xai/thinker'), 429, /hidden reasoning/);
  await assert.rejects(team({ limit: 2, hosted_tool_allowance: 1, allowance: 1 }), /remove one of the two/);
});

test('a budget without an allowance always reserves the bound', async () => {
  const own = { allowance: 0.25 };
  assert.equal((await greet(await child(await team({ limit: 50 }), own), 'xai/thinker')).status, 200);
  refused(await greet(await child(await team({ limit: 2.5 }), own), 'xai/thinker'), 429, /The budget t\d+ .*needs 3\.01 USD/);
  refused(await greet(await child(await team({ limit: 50 }), own), 'xai/endless'), 400, /allowance on the budget t\d+/);
  assert.equal((await greet(await team({ limit: 2, ...own }, { limit: 50 }), 'xai/thinker')).status, 200);
  refused(await greet(await team({ limit: 50, ...own }, { limit: 2 }), 'xai/thinker'), 429, /budget t\d+-second/);
  const strict = await team({ limit: 50, hosted_tool_allowance: 1 });
  refused(await keys(node, strict, 'POST', '', { amount: 1, set_aside: true, ...own }), 403, /the budget t\d+ has no allowance/);
  refused(await keys(node, await child(strict), 'POST', '', { amount: 1, ...own }), 403, /has no allowance to pass on/);
});

test('child keys inherit an allowance', async () => {
  const run = await child(await team({ limit: 2.5, allowance: 0.25 }));
  assert.equal((await greet(run, 'xai/thinker')).status, 200);
  assert.equal((await greet(await child(run, { amount: 1 }), 'xai/endless')).status, 200);
});

test("a child key's allowance does not make its team pay a router's bound for a reported response", async () => {
  await cluster.apply(model('xai/router', { output_usd_per_mtok: 1000, reasoning_bounded: true, router: true })); // Its bound is 1 USD.
  const run = await child(await team({ limit: 1.5 }), { amount: 1, allowance: 0.25 });
  for (let i = 0; i < 3; i++) {
    const r = await greet(run, 'xai/router');
    assert.deepEqual([r.status, r.headers['x-quorate-cost-usd']], [200, '0.01'], JSON.stringify(r.body));
  }
});

test('a token count reserves nothing, even if it asks for a stream that could be metered', async () => {
  const counter = provider('anthropic');
  await cluster.apply({ ...counter, spec: { ...counter.spec, cancel: 'exact' } });
  const key = await team({ limit: 1 }), file = { type: 'document', source: { type: 'url', url: `${counter.spec.base_url}/a.pdf` } };
  await send(node, key, 'POST', '/v1/messages/count_tokens',
    { model: 'anthropic/unlisted', stream: true, messages: [{ role: 'user', content: 'count' }, { role: 'user', content: [file] }] });
  assert.deepEqual(asked.map((a) => a.text), ['count']);
});

test('a client that leaves the line does not hold up those behind it', async () => {
  const key = await team({ limit: 4, clamp: true }), first = greet(key, 'xai/thinker', 'hold');
  await arrived(1);
  const { response: leaver } = await inLine(() => http.request({ host: '127.0.0.1', port: node.gateway, method: 'POST', path: '/v1/chat/completions',
    headers: { authorization: `Bearer ${key}` } }).on('error', () => {})
    .end(JSON.stringify({ model: 'xai/thinker', max_tokens: 1000, messages: [{ role: 'user', content: 'gone' }] })));
  const last = await inLine(() => greet(key, 'xai/thinker', 'last'));
  const open = () => metric(cluster, node, 'requests_open'), before = await open();
  leaver.destroy();
  await cluster.until('it has left', async () => await open() < before);
  asked[0].release();
  assert.deepEqual([(await first).status, (await last.response).status, asked.map((a) => a.text)], [200, 200, ['hold', 'last']]);
});

test("the manual's example of clamping is what the gateway sends", async () => {
  const page = fs.readFileSync(new URL('../../../docs/explanations/reservations.md', import.meta.url), 'utf8').replaceAll(',', '');
  const [, prompt, price, wanted] = /worst case is ([\d.]+) USD output costs (\d+) USD[^:]+ is (\d+):/.exec(page).map(Number);
  const rows = [...page.matchAll(/^\| ([\d.]+) \| (\w+) \|$/gm)];
  assert.equal(rows.length, 6);
  // A fee stands for the prompt, so that its worst case is exact.
  await cluster.apply(model('xai/example', { request_usd: prompt, output_usd_per_mtok: price, reasoning_bounded: true }));
  for (const [, left, sent] of rows) {
    const { status } = await ask(await team({ limit: left, clamp: true }), 'xai/example', 'Hi', { max_tokens: wanted });
    assert.deepEqual([status, asked[0]?.limit], sent === 'Rejected' ? [429, undefined] : [200, Number(sent)], `${left} USD left`);
  }
});
