// A request whose call is late, or whose target is ejected, also goes to the next target.
import assert from 'node:assert/strict';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import { WritableStream } from 'node:stream/web';
import test from 'node:test';
import { listen, metric, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';
import { Receiver } from '../lib/receiver.mjs';
import { reset } from '../lib/reset.mjs';

const USAGE = { prompt_tokens: 8, completion_tokens: 1, total_tokens: 9 }, COST = 0.00001;
const event = (delta, more) => `data: ${JSON.stringify({ choices: [{ index: 0, delta, finish_reason: more ? 'stop' : null }], ...more })}\n\n`;
const user = (content) => [{ role: 'user', content }];
const everyCall = [];

// While `holds` is set, it keeps its calls in `jobs`. A held stream has its headers and an empty event.
// With `passesProbes`, it holds only clients' calls.
async function mock(t, name) {
  const p = { holds: false, jobs: [] };
  const port = await listen(t, http.createServer(async (q, r) => {
    if (refusesList(q, r)) return;
    const body = await json(q), text = JSON.stringify(body), message = { role: 'assistant', content: `from ${name.at(-1)}` };
    const head = () => r.headersSent || r.writeHead(200, { 'content-type': body.stream ? 'text/event-stream' : 'application/json' });
    const whole = q.url.endsWith('/embeddings') ? { data: [{ index: 0, embedding: [1] }], model: message.content }
      : { choices: [{ index: 0, finish_reason: 'stop', ...body.prompt ? { text: message.content } : { message } }] };
    const job = { text, closed: new Promise((ok) => { r.on('close', ok); }),
      begin: () => r.write(event({ content: 'first ' })),
      answer: () => head() && r.end(body.stream ? `${event(message, { usage: USAGE })}data: [DONE]\n\n` : JSON.stringify({ ...whole, usage: USAGE })),
      fail: (status, code, headers) => r.writeHead(status, { 'content-type': 'application/json', ...headers }).end(JSON.stringify({ error: { message: 'It is down.', code } })),
      cut: () => reset(q.socket) };
    everyCall.push(job);
    if (!text.includes('"Hi"')) p.jobs.push(job);
    if (!p.holds || (p.passesProbes && text.includes('"Hi"'))) job.answer();
    else if (body.stream && head()) r.write(event({ role: 'assistant', content: '' }));
  }));
  p.resources = (spec) => [
    { kind: 'provider', name, spec: { dialect: 'openai', base_url: `http://127.0.0.1:${port}/v1`, ...spec } },
    { kind: 'model', name: `${name}/m`, spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 2, max_output_tokens: 1000, reasoning_bounded: true } }];
  return p;
}

// A probe needs seconds to confirm a hang, so the cases run side by side, each with its own providers and team.
test('hedging', { concurrency: true, timeout: 240_000 }, async (t) => {
  const c = await Cluster.start({ workers: 2 });
  t.after(() => c.stop());
  await teamKey(c);
  const [n1, n2, n3] = c.nodes;

  // The route leads to a, b and c, as far as `n` says. All have served a request, and a hangs.
  // They are own servers, so a race needs an ejection.
  async function world(name, { n = 2, route, provider, more = [] } = {}) {
    const w = {}, letters = [...'abc'.slice(0, n)], targets = letters.map((x) => ({ provider: `${name}-${x}`, model: 'm' }));
    for (const x of letters) w[x] = await mock(t, `${name}-${x}`);
    await c.apply(...letters.flatMap((x) => w[x].resources(provider)), { kind: 'team', name, spec: {} },
      { kind: 'route', name, spec: { targets: targets.slice(0, 1), fallbacks: targets.slice(1), ...route } },
      { kind: 'budget', name, spec: { match: { team: name }, unit: 'usd', limit: 100, window: { every: 'once' } } }, ...more);
    const headers = { authorization: `Bearer ${(await c.key({ team: name })).secret}`, 'x-quorate-user': 'ann' };
    w.ask = async (node, body, { path = 'v1/chat/completions', signal, deadline, onText, secret } = {}) => {
      const r = await fetch(`${c.gatewayUrl(node)}/${path}`, { method: 'POST', signal, headers: { ...headers, ...secret && { authorization: `Bearer ${secret}` }, ...deadline && { 'x-quorate-timeout-ms': deadline } },
        body: JSON.stringify(path.includes('chat') ? { model: name, max_tokens: 5, messages: user('private'), ...body } : body) });
      let text = '';
      await r.body.pipeThrough(new TextDecoderStream()).pipeTo(new WritableStream({ write: (s) => { text += s; onText?.(text); } })).catch(() => {}); // An error aborts a stream.
      return { status: r.status, text, id: r.headers.get('x-request-id'), provider: r.headers.get('x-quorate-provider'),
        from: [...new Set(text.match(/(?<=from )[abc]\b/g))].join() };
    };
    // Returns when a has the request.
    w.begin = async (node, body, options) => {
      const before = w.a.jobs.length, client = new AbortController();
      const result = w.ask(node, body, { signal: client.signal, ...options }).catch(() => 'left');
      return { result, leave: () => client.abort(), ...await w.job('a', before) };
    };
    w.job = (x, i = 0) => c.until(`${name}-${x} has call ${i}`, async () => w[x].jobs[i], 90_000);
    w.rows = (from, filter, count) => c.until(`${name} has ${count} ${from} with ${filter}`, async () => {
      const { items } = await c.admin('POST', 'query', { from, filter: `team=${name} ${filter}` });
      return items.length >= count && items;
    });
    w.diverted = (count) => c.until(`the incident of ${name} shows ${count} diverted requests`, async () =>
      (await c.admin('GET', `incidents?all=true&provider=${name}-a`)).items[0]?.diverted.some((d) => d.target === `${name}-b/m` && d.requests === count));
    w.spent = (usd) => c.until(`${name} has spent ${usd}`, async () => Math.abs(Number((await c.admin('GET', `budgets/${name}/status`)).spent) - usd) < 1e-9);
    await c.caughtUp();
    for (const x of letters) {
      for (const node of c.nodes) assert.equal((await w.ask(node, { model: `${name}-${x}/m` })).from, x);
      w[x].jobs = [];
    }
    w.warm = 3 * n * COST;
    w.a.holds = true;
    return w;
  }
  // Here a is a vendor, whose usual time n1 knows, and whose probes pass.
  async function slow(name, options) {
    const w = await world(name, { provider: { prices: 'openai' }, ...options });
    Object.assign(w.a, { holds: false, passesProbes: true });
    w.b.passesProbes = true;
    for (let i = 0; i < 20; i++) assert.equal((await w.ask(n1, { model: `${name}-a/m` })).from, 'a');
    w.warm += 20 * COST;
    Object.assign(w.a, { holds: true, jobs: [] });
    return w;
  }
  const alone = { n: 1, route: { fallbacks: undefined }, provider: { prices: 'openai' } };
  // Returns when a call that began after all present ones has been raced.
  async function later(name) {
    const w = await slow(`${name}-control`);
    assert.equal((await (await w.begin(n1)).result).from, 'b');
  }
  // Returns when hedges have had time to be sent.
  async function confirmed(w, name) {
    await c.until(`${name} is silent`, async () => (await c.admin('GET', 'health')).items.some((i) => i.name === `${name}-a/m` && i.state === 'silent'));
    await new Promise((ok) => { setTimeout(ok, 3000); }); // Nothing shows that a call was not sent.
    return w;
  }

  const last = await world('stops');
  last.b.holds = true;
  const open = [await last.begin(n3), await last.begin(n3, { stream: true })];

  await Promise.all([
    t.test('a late call is raced although probes pass, is logged at once, and its cost follows', async () => {
      const billing = await Receiver.start('secret');
      t.after(() => billing.stop());
      await c.apply({ kind: 'webhook', name: 'billing', spec: { url: billing.url, secret: { value: 'secret' }, events: ['usage'] } });
      const w = await slow('late'), job = await w.begin(n1), { id, from } = await job.result;
      const [row] = await w.rows('requests', `id=${id}`, 1);
      assert.deepEqual([from, row.provider, row.diverted_from, Number(row.cost_usd)], ['b', 'late-b', 'late-a/m', COST]);
      const { out } = await Object.assign(Object.create(c), { nodes: [n2] }).ctl('explain', id);
      assert.match(out, /diverted from +late-a\/m/);
      assert.match(out, /^late-a\/m +raced .* hedged\nlate-b\/m +served +200 +-\n$/m);
      assert.match(row.why, RegExp(`late-a: .* hedged.*late-b had output first.* ${id}.race1`));
      job.answer();
      const [rest] = await w.rows('requests', 'name=race', 1);
      assert.deepEqual([rest.id, rest.provider, rest.user, rest.key, Number(rest.cost_usd)], [`${id}.race1`, 'late-a', 'ann', row.key, COST]);
      assert.equal((await c.admin('GET', `requests/${rest.id}`)).provider, 'late-a');
      const late = await c.until('a webhook gets it', async () => billing.got.flatMap((g) => g.body.items).find((item) => item.id === rest.id));
      assert.deepEqual([late.type, late.request_id, Number(late.cost_usd)], ['correction', id, COST]);
      const bill = w.warm + 2 * COST, isBill = (rows) => Math.abs(rows.reduce((sum, r) => sum + Number(r.cost_usd), 0) - bill) < 1e-9;
      await w.spent(bill);
      await c.until('the log has the bill', async () => isBill(await w.rows('requests', '', 1)));
      await c.until('usage has the bill', async () => isBill((await c.admin('GET', 'usage?group_by=provider&filter=team=late')).rows));
    }),

    t.test('long jobs use up only the allowance of their team', async () => {
      const w = await slow('jobs'), jobs = [];
      w.b.holds = true;
      for (let i = 0; i < 4; i++) jobs.push(await w.begin(n1));
      await w.job('b');
      await later('jobs');
      assert.equal(w.b.jobs.length, 1);
      await c.apply({ kind: 'team', name: 'jobs-other', spec: {} });
      const { secret } = await c.key({ team: 'jobs-other' });
      await c.caughtUp();
      jobs.push(await w.begin(n1, {}, { secret }));
      await w.job('b', 1);
      for (const job of jobs) job.answer();
      for (const job of jobs) assert.equal((await job.result).from, 'a');
    }),

    t.test('lateness alone races no own server, guarded target, excluded fallback or only target', async () => {
      const jobs = [];
      const worlds = [await slow('own', { provider: {} }),
        await slow('vetted', { provider: { prices: 'openai', headers: { 'x-policy-id': 'strict' } } }),
        await slow('checked', { more: [{ kind: 'guardrail', name: 'checked',
          spec: { match: { provider: 'checked-a' }, on: 'output', checks: [{ type: 'regex', deny: ['forbidden'], action: 'block' }] } }] }),
        await slow('alone', { route: { fallbacks: undefined } }),
        await slow('never', { route: { hedge: 'never' } }), await slow('patient', { route: { silence: 'ignore' } }), await slow('labels')];
      await c.apply(worlds.at(-1).a.resources({ prices: 'openai', labels: ['zdr'] })[0], { kind: 'team', name: 'labels', spec: { require_targets: ['zdr'] } });
      await c.caughtUp();
      for (const w of worlds) jobs.push(await w.begin(n1));
      await later('own');
      assert.deepEqual(worlds.map((w) => w.a.jobs.length + w.b.jobs.length), worlds.map(() => 1));
      for (const job of jobs) job.answer();
      for (const job of jobs) assert.equal((await job.result).from, 'a');
    }),

    t.test('after a strike, a late call without a fallback is repeated at its target', async () => {
      const w = await slow('twice', { more: [{ kind: 'route', name: 'twice-only', spec: { targets: [{ provider: 'twice-a', model: 'm' }] } }] });
      assert.equal((await (await w.begin(n1)).result).from, 'b');
      const job = await w.begin(n1, { model: 'twice-only' });
      (await w.job('a', 2)).answer();
      assert.equal((await job.result).from, 'a');
    }),

    t.test('a fallback that hangs is raced back to a target that may be retried', async () => {
      async function fallen(name, status, headers, route) {
        const w = await world(name, { route });
        await c.apply(...w.b.resources({ prices: 'openai' })); // Only the fallback can be raced for being late.
        await c.caughtUp();
        w.a.passesProbes = w.b.holds = true;
        const job = await w.begin(n1), failedAt = performance.now();
        job.fail(status, undefined, headers);
        return { w, job, failedAt, fallback: await w.job('b') };
      }
      async function returns(name, status, seconds) {
        const { w, job, failedAt } = await fallen(name, status, seconds && { 'retry-after': seconds });
        (await w.job('a', 1)).answer();
        assert.ok(performance.now() - failedAt >= 1000 * (seconds ?? 0));
        assert.deepEqual([(await job.result).from, w.a.jobs.length, w.b.jobs.length], ['a', 2, 1]);
      }
      const stay = [await fallen('no-retry', 500, {}, { retries: { last_target: 0 } }), await fallen('much-later', 503, { 'retry-after': 3600 })];
      await Promise.all([returns('erred', 500), returns('throttled', 429, 1), returns('paused', 503, 20)]);
      for (const { w, job, fallback } of stay) {
        fallback.answer();
        assert.deepEqual([(await job.result).from, w.a.jobs.length], ['b', 1]);
      }
    }),

    t.test('a fallback that hangs is raced back to a target whose pause has ended', async () => {
      const w = await world('resumed');
      await c.apply(...w.b.resources({ prices: 'openai' }));
      await c.caughtUp();
      w.a.passesProbes = true;
      const first = await w.begin(n1);
      first.fail(429, undefined, { 'retry-after': 15 });
      assert.equal((await first.result).from, 'b');
      w.b.holds = true;
      const result = w.ask(n1);
      await w.job('b', 1);
      assert.equal(w.a.jobs.length, 1);
      (await w.job('a', 1)).answer();
      assert.equal((await result).from, 'a');
    }),

    t.test('without a fallback, a call that hung is repeated once its target is back', async () => {
      await Promise.all([['back', {}], ['direct', { model: 'direct-a/m', stream: true }]].map(async ([name, body]) => {
        const w = await world(name, alone), job = await w.begin(n1, body);
        await confirmed(w, name);
        assert.equal(w.a.jobs.length, 1);
        w.a.holds = false;
        assert.equal((await job.result).from, 'a');
      }));
    }),

    t.test('a request that a budget holds back finds the recovery, although the hung call has no client', async () => {
      const w = await world('held', alone), job = await w.begin(n1);
      await confirmed(w, 'held');
      const second = await w.begin(n1); // The first was a trifle, but this is the one call that a failing target gets.
      job.leave();
      second.leave();
      await Promise.all([job.result, second.result]);
      const next = w.ask(n1).catch(() => ({}));
      await c.until('the request waits', async () => (await c.admin('GET', 'budgets/held/status')).refusing_reason);
      w.a.holds = false;
      assert.equal((await next).from, 'a');
    }),

    t.test("the first target's late block ends the race", async () => {
      const w = await slow('filter');
      w.b.holds = true;
      const job = await w.begin(n1);
      await w.job('b');
      job.fail(400, 'content_filter');
      const { status, text } = await job.result;
      assert.deepEqual([status, JSON.parse(text).error.code], [400, 'content_filter']);
    }),

    t.test('the fallback serves every API, and late usage is charged to the same user', async () => {
      const w = await world('apis'), model = 'apis', contents = [{ role: 'user', parts: [{ text: 'private' }] }], jobs = [];
      for (const [i, stream] of [false, true].entries()) {
        jobs.push(await w.begin(c.nodes[i], { stream }),
          await w.begin(n3, { model, stream, max_tokens: 5, messages: user('private') }, { path: 'v1/messages' }),
          await w.begin(n2, { model, stream, input: 'private' }, { path: 'v1/responses' }),
          await w.begin(n1, { model, stream, prompt: 'private' }, { path: 'v1/completions' }),
          await w.begin(n2, { contents }, { path: `v1beta/models/apis:${stream ? 'streamGenerateContent?alt=sse' : 'generateContent'}` }));
      }
      jobs.push(await w.begin(n1, { messages: user('long '.repeat(200_000)), stream: true }));
      for (const job of jobs) assert.equal((await job.result).from, 'b');
      assert.equal(w.b.jobs.length, jobs.length);
      await w.diverted(jobs.length);
      for (const job of jobs) job.answer();
      await w.spent(w.warm + 2 * COST * jobs.length);
      const { id, provider } = await jobs[0].result, [row] = await w.rows('requests', `id=${id}`, 1);
      assert.deepEqual([provider, row.provider, row.status, row.user, row.attempts, Number(row.cost_usd)], ['apis-b', 'apis-b', 200, 'ann', 2, COST]);
      const attempts = await w.rows('attempts', 'model_asked=apis', 2 * jobs.length);
      assert.deepEqual([...new Set(attempts.map((a) => `${a.provider} ${a.status} ${a.error} ${a.user}`))].sort(), ['apis-a 200 false ann', 'apis-b 200 false ann']);
    }),

    t.test('embeddings are hedged', async () => {
      const w = await world('embed'), job = await w.begin(n1, { model: 'embed', input: 'private' }, { path: 'v1/embeddings' });
      assert.equal((await job.result).provider, 'embed-b');
    }),

    t.test('embeddings of a first target that wins keep their encoding', async () => {
      const w = await world('packed');
      w.b.holds = true;
      const job = await w.begin(n1, { model: 'packed', input: 'private', encoding_format: 'base64' }, { path: 'v1/embeddings' });
      await w.job('b');
      job.answer();
      assert.equal(JSON.parse((await job.result).text).data[0].embedding, 'AACAPw==');
    }),

    t.test('a prepaid customer pays only for the attempt that has served it', async () => {
      const w = await world('paid'), jobs = [];
      await c.apply({ kind: 'budget', name: 'wallet', spec: { match: { team: 'paid' }, prepaid: true } });
      await c.ctl('credit', 'add', 'wallet', '1', '--id', 'pay');
      await c.caughtUp();
      w.b.holds = true;
      for (let i = 0; i < 4; i++) jobs.push(await w.begin(n1, { stream: i > 1, messages: user(`job ${i}.`) }));
      await w.job('b', 3);
      for (const [i, job] of jobs.entries()) {
        const both = [job, w.b.jobs.find(({ text }) => text.includes(`job ${i}.`))];
        both[i % 2].answer();
        assert.equal((await job.result).from, 'ab'[i % 2]);
        both[1 - i % 2].answer();
      }
      await w.rows('attempts', 'model_asked=paid', 8);
      const balance = async () => Number((await c.admin('GET', 'credit/accounts?budget=wallet')).items[0].balance);
      await c.until('it has paid', async () => await balance() < 1 - 3.5 * COST);
      assert.equal(Math.round((1 - await balance()) / COST), 4);
    }),

    t.test("a guardrail that blocks the hedge's output ends the request", async () => {
      const w = await world('blocked', { n: 3 });
      await c.apply({ kind: 'guardrail', name: 'output',
        spec: { match: { team: 'blocked' }, on: 'output', checks: [{ type: 'regex', deny: ['from b'], action: 'block' }] } });
      await c.caughtUp();
      const jobs = [await w.begin(n1), await w.begin(n2, { stream: true })];
      for (const job of jobs) assert.match((await job.result).text, /guardrail/);
      assert.equal(w.c.jobs.length, 0);
    }),

    t.test('a first target that wins has its slot again', async () => {
      const w = await world('again');
      await c.apply({ kind: 'limit', name: 'again', spec: { match: { team: 'again' }, concurrency: 1 } });
      await c.caughtUp();
      w.b.holds = true;
      let text = '';
      const job = await w.begin(n1, { stream: true }, { onText: (s) => { text = s; } }), second = await w.job('b');
      job.begin();
      await c.until('it has won', async () => text.includes('first'));
      second.answer();
      await w.spent(w.warm + COST);
      w.b.holds = false;
      assert.equal((await w.ask(n1, { model: 'again-b/m' })).status, 429);
      job.answer();
      assert.equal((await job.result).from, 'a');
      assert.equal((await w.ask(n1, { model: 'again-b/m' })).status, 200);
    }),

    t.test('the first target can still win', async () => {
      const w = await world('race');
      w.b.holds = true;
      const jobs = [await w.begin(n1), await w.begin(n2, { stream: true }),
        await w.begin(n3, { model: 'race', stream: true, max_tokens: 5, messages: user('private') }, { path: 'v1/messages' })];
      await w.job('b', 2);
      for (const job of jobs) job.answer();
      for (const job of jobs) assert.equal((await job.result).from, 'a');
      assert.equal((await jobs[2].result).text.match(/event: message_start/g).length, 1);
      for (const job of w.b.jobs) job.answer();
      await w.spent(w.warm + 6 * COST);
      const { id, provider } = await jobs[0].result, [row] = await w.rows('requests', `id=${id}`, 1);
      assert.deepEqual([provider, row.provider, row.diverted_from, Number(row.cost_usd)], ['race-a', 'race-a', undefined, COST]);
      assert.deepEqual((await c.admin('GET', `requests/${id}`)).failures.map((f) => `${f.attempt} ${f.provider}`), ['2 race-b']);
      assert.deepEqual(row.targets.map((one) => `${one.target} ${one.outcome}`), ['race-a/m served', 'race-b/m raced']);
      assert.deepEqual((await w.rows('requests', 'name=race', 3)).map((r) => r.provider), Array(3).fill('race-b'));
      const attempts = await w.rows('attempts', 'model_asked=race', 6);
      assert.deepEqual([...new Set(attempts.map((a) => `${a.provider} ${a.id.at(-1)} ${a.status}`))].sort(), ['race-a 1 200', 'race-b 2 200']);
    }),

    t.test('if both answer at once, the client gets one response and pays for two', async () => {
      const w = await world('tie'), jobs = [];
      w.b.holds = true;
      for (let i = 0; i < 12; i++) jobs.push(await w.begin(n1, { stream: i % 3 > 0, messages: user(`job ${i}.`) }));
      await w.job('b', 11);
      for (const [i, job] of jobs.entries()) {
        const both = [job, w.b.jobs.find(({ text }) => text.includes(`job ${i}.`))];
        for (const call of i % 2 ? both : both.reverse()) call.answer();
      }
      for (const job of jobs) assert.equal((await job.result).text.match(/from [ab]/g).length, 1);
      await w.spent(w.warm + 24 * COST);
    }),

    t.test('a request goes on while either attempt does', async () => {
      const w = await world('fails', { route: { retries: { last_target: 0 } } }), jobs = [];
      w.b.holds = true;
      for (let i = 0; i < 4; i++) jobs.push(await w.begin(n1, { messages: user(`job ${i}`) }));
      await w.job('b', 3);
      const second = (i) => w.b.jobs.find(({ text }) => text.includes(`job ${i}`));
      const after = async (first, job, then) => { first(); await job.closed; then(); };
      await after(() => second(0).cut(), second(0), jobs[0].answer);
      await after(() => jobs[1].fail(500), jobs[1], second(1).answer);
      await after(() => second(2).fail(500), second(2), jobs[2].answer);
      await after(() => second(3).fail(500), second(3), jobs[3].cut);
      const results = await Promise.all(jobs.map((job) => job.result));
      assert.deepEqual(results.map((r) => r.from), ['a', 'b', 'a', '']);
      assert.ok(results[3].status >= 500, results[3].text);
    }),

    t.test('a refused hedge waits for money, and the first attempt goes on', async () => {
      const tight = { kind: 'budget', name: 'tight', spec: { match: { provider: 'poor-b' }, unit: 'usd', limit: 1, clamp: false, window: { every: 'once' } } };
      const w = await world('poor', { more: [tight] });
      await c.apply({ ...tight, spec: { ...tight.spec, limit: 3 * COST } });
      await c.caughtUp();
      const [served, broken, waits] = [await w.begin(n1), await w.begin(n2), await w.begin(n3, { stream: true })];
      await confirmed(w, 'poor');
      assert.equal(w.b.jobs.length, 0);
      served.answer();
      const { from, id } = await served.result, [row] = await w.rows('requests', `id=${id}`, 1);
      assert.deepEqual([from, row.provider, row.attempts, Number(row.cost_usd)], ['a', 'poor-a', 1, COST]);
      assert.match(JSON.stringify(await c.admin('GET', `requests/${id}`)), /The hedge had to wait \(budget_exceeded\)/);
      broken.cut();
      assert.equal((await broken.result).status, 429);
      await c.apply(tight);
      assert.equal((await waits.result).from, 'b');
    }),

    t.test('a hedge takes the rest of a budget only once the first target is ejected', async () => {
      // Another call holds most of the budget. The half that the first call leaves is too little for the hedge's 1,000 tokens.
      async function raced(name) {
        const w = await slow(name), held = await world(`${name}-held`, alone);
        held.a.passesProbes = true;
        await c.apply({ kind: 'team', name: `${name}-other`, spec: {} },
          { kind: 'budget', name, spec: { match: { team: name }, unit: 'usd', limit: (w.warm + 0.0078).toFixed(6), window: { every: 'once' } } });
        const { secret } = await c.key({ team: `${name}-other` });
        await c.caughtUp();
        w.ask(n1, { model: `${name}-held-a/m`, max_tokens: 1000, messages: user('x'.repeat(1800)) }).catch(() => {});
        const holder = await held.job('a'), job = await w.begin(n1, { max_tokens: 1000 });
        job.result.then(() => holder.answer());
        await c.until('the hedge waits', async () => (await c.admin('GET', `budgets/${name}/status`)).refusing_reason);
        return { w, job, secret };
      }
      async function isOnlySlow() {
        const { w, job } = await raced('long');
        await new Promise((ok) => { setTimeout(ok, 70_000); }); // Nothing shows that a call was not sent.
        job.answer();
        assert.deepEqual([(await job.result).from, w.b.jobs.length], ['a', 0]);
      }
      async function hangs() {
        const { w, job, secret } = await raced('stuck');
        w.a.passesProbes = false;
        await c.until('the calls of another team have ejected it', async () => {
          await w.ask(n1, {}, { secret, deadline: 5000 });
          return (await c.admin('GET', 'health')).items.some((i) => i.name === 'stuck-a/m' && i.state === 'silent');
        });
        assert.equal((await job.result).from, 'b');
        assert.match(w.b.jobs.at(-1).text, /"max_(completion_)?tokens":\d{3}\b/);
      }
      await Promise.all([isOnlySlow(), hangs()]);
    }),

    t.test('a hedge needs no second slot, and fills the cache for those that wait', async () => {
      const w = await world('slots', { route: { cache: { ttl: '1h' } }, more: [{ kind: 'limit', name: 'slots', spec: { match: { team: 'slots' }, concurrency: 2 } }] });
      const job = await w.begin(n1, { temperature: 0 }), same = w.ask(n1, { temperature: 0 });
      assert.deepEqual([(await job.result).from, (await same).from], ['b', 'b']);
      assert.deepEqual([w.a.jobs.length, w.b.jobs.length], [1, 1]);
    }),

    t.test("each target's guardrails apply", async () => {
      const guard = (name, pattern, action) => ({ kind: 'guardrail', name, spec: { match: { provider: 'guarded-b' }, on: 'input', checks: [{ type: 'regex', deny: [pattern], action }] } });
      const w = await world('guarded', { more: [guard('blocks', 'forbidden', 'block'), guard('redacts', 'secret', 'redact')] });
      w.b.holds = true;
      const [blocked, redacted] = [await w.begin(n1, { messages: user('forbidden') }), await w.begin(n1, { messages: user('a secret'), stream: true })];
      assert.doesNotMatch((await w.job('b')).text, /secret/);
      await confirmed(w, 'guarded');
      for (const job of [blocked, redacted]) job.answer();
      assert.deepEqual([(await blocked.result).from, (await redacted.result).from, w.b.jobs.length], ['a', 'a', 1]);
    }),

    t.test('a third target follows when the second hangs too', async () => {
      const w = await world('chain', { n: 3 });
      w.b.holds = true;
      const jobs = [await w.begin(n1), await w.begin(n2, { stream: true })];
      for (const job of jobs) assert.equal((await job.result).from, 'c');
      for (const job of [...jobs, ...w.b.jobs]) job.answer();
      await w.spent(w.warm + 6 * COST);
    }),

    t.test('both calls end with the client, where closing stops the bill', async () => {
      const w = await world('leaves', { provider: { cancel: 'bounded' } });
      w.b.holds = true;
      const [left, late] = [await w.begin(n1, { stream: true }), await w.begin(n2, { stream: true }, { deadline: 35_000 })];
      await w.job('b', 1);
      left.leave();
      assert.match((await late.result).text, /deadline_exceeded/);
      await Promise.all([...w.a.jobs, ...w.b.jobs].map((job) => job.closed));
    }),

    t.test("the route's timeout still ends the first attempt", async () => {
      const w = await world('timed', { route: { timeouts: { first_token: '35s' }, retries: { last_target: 0 } } });
      w.b.holds = true;
      const job = await w.begin(n1, { stream: true });
      (await w.job('b')).cut();
      assert.match((await job.result).text, /timed-a failed.*first_token/);
    }),

    t.test('some requests are never hedged', async () => {
      const w = await world('stays', { provider: { responses: true }, more: [
        { kind: 'route', name: 'stays-off', spec: { targets: [{ provider: 'stays-a', model: 'm' }], fallbacks: [{ provider: 'stays-b', model: 'm' }], hedge: 'never' } }] });
      await c.admin('DELETE', 'budgets/stays');
      await c.caughtUp();
      const respond = (more) => w.begin(n1, { model: 'stays', input: 'private', ...more }, { path: 'v1/responses' });
      const begun = await w.begin(n1, { stream: true });
      begun.begin();
      const tools = [{ type: 'mcp', server_label: 'shop', server_url: 'https://example.com/mcp', require_approval: 'never' }];
      await w.begin(n1, { model: 'stays-off' });
      for (const more of [{ background: true }, { tools }, { prompt: { id: 'pmpt_1' } }]) await respond(more);
      const control = await w.begin(n1, { messages: user('control') });
      assert.equal((await control.result).from, 'b');
      await confirmed(w, 'stays');
      assert.equal(w.b.jobs.length, 1);
    }),

    t.test("no person pays for a probe, and only the provider's budget can prevent one", async () => {
      const budget = (name, match, spec) => ({ kind: 'budget', name, spec: { match, unit: 'usd', limit: 1, window: { every: 'once' }, ...spec } });
      const w = await world('payer', { more: [budget('vendor', { provider: 'payer-a' }),
        budget('person', { team: 'payer', provider: 'payer-a' }, { each: 'user', unit: 'output_tokens', limit: 3 + 5, max_request_share: 1 })] });
      const job = await w.begin(n1);
      assert.equal((await job.result).from, 'b');
      job.answer();
      await w.spent(w.warm + 2 * COST);
      const row = await c.until('the probe is given up', async () => (await c.admin('POST', 'query', { from: 'requests', filter: 'provider=payer-a name=internal' })).items[0]);
      assert.ok(!row.team && !row.user && !row.key && Number(row.cost_usd) > 0, JSON.stringify(row));
      await c.until('the provider has paid', async () => Number((await c.admin('GET', 'budgets/vendor/status')).spent) > 4.5 * COST);
      const usage = async () => (await c.admin('GET', 'usage?group_by=team,key,user&filter=provider=payer-a')).rows;
      const nobodys = await c.until('usage has it', async () => (await usage()).find((u) => !u.team));
      assert.ok(!nobodys.key && !nobodys.user && Number(nobodys.cost_usd) > 0, JSON.stringify(nobodys));
      await w.spent(w.warm + 2 * COST);
    }),
  ]);

  await t.test('a node that stops finishes its hedged requests', async () => {
    await last.job('b', 1);
    assert.ok(await metric(c, n3, 'upstream_hedges_total') >= 2);
    const stopped = c.kill(n3, 'SIGTERM');
    await c.until('it is stopping', async () => c.log('n3').includes('"draining"'));
    open[0].answer();
    last.b.jobs.find(({ text }) => text.includes('"stream":true')).answer();
    assert.deepEqual([(await open[0].result).from, (await open[1].result).from], ['a', 'b']);
    for (const job of everyCall) job.cut();
    assert.equal((await stopped).code, 0);
  });
});
