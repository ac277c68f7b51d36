// A cluster of three nodes with 60 days of traffic, and a tally of it that owes nothing to the server's sums.
//
// The nodes' clocks are set to fixed days of a future year, so the real date does not matter. Some traffic falls
// where Tokyo and UTC disagree about the month.
import assert from 'node:assert';
import { once } from 'node:events';
import http from 'node:http';
import { Cluster } from './cluster.mjs';
import { FakeClock } from './fake-clock.mjs';

export const ZONE = 'Asia/Tokyo';
export const YEAR = new Date().getUTCFullYear() + 2;
export const HOUR = 3600000, DAY = 24 * HOUR;
export const tokyo = (month, day, hour = 0) => Date.UTC(YEAR, month - 1, day) + (hour - 9) * HOUR;
export const OUTAGE = 'The cluster in <b>eu-west</b> is on fire.';

const TODAY = tokyo(3, 15, 12.25);
const VISITS = [TODAY - 59.5 * DAY, tokyo(2, 1, -0.75), tokyo(2, 1, 0.25), tokyo(3, 1, -0.75), tokyo(3, 1, 3), tokyo(3, 10, 15), TODAY];
// In dollars per million tokens, so that a cost in microdollars is a whole number.
const PRICES = { large: { input: 30, cached: 3, output: 120 }, small: { input: 2, cached: 1, output: 8 } };
const TEAMS = ['search', 'support', 'research', 'interns'];
const PEOPLE = [['search', 'ada'], ['search', 'bob'], ['support', 'eve'], ['support', '=ivy'], ['research', 'kim']];

// The prompt states the usage that the response reports. The model "down" always fails.
async function startProvider() {
  const server = http.createServer(async (q, r) => {
    const body = JSON.parse(Buffer.concat(await q.toArray()));
    const { input, cached, output } = JSON.parse(body.messages[0].content);
    const reply = (status, json) => r.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(json));
    if (body.model === 'down') return reply(500, { error: { message: OUTAGE, type: 'server_error' } });
    const usage = { prompt_tokens: input, completion_tokens: output, prompt_tokens_details: { cached_tokens: cached } };
    if (!body.stream) return reply(200, { id: 'c', object: 'chat.completion', usage, choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }] });
    const chunks = [{ choices: [{ index: 0, delta: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }] }, { choices: [], usage }];
    return r.writeHead(200, { 'content-type': 'text/event-stream' })
      .end(`${chunks.map((c) => `data: ${JSON.stringify({ id: 'c', object: 'chat.completion.chunk', ...c })}\n\n`).join('')}data: [DONE]\n\n`);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server;
}

function resources(port) {
  const provider = (name) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `http://127.0.0.1:${port}/v1`, allow_private: true } });
  const model = (name, p) => ({ kind: 'model', name, spec: { input_usd_per_mtok: p.input, cache_read_usd_per_mtok: p.cached, output_usd_per_mtok: p.output } });
  const budget = (name, match, limit, more) => ({ kind: 'budget', name, spec: { match, unit: 'usd', limit, window: { every: 'month', tz: ZONE }, ...more } });
  const target = (provider, model) => [{ provider, model }];
  return [
    { kind: 'setting', name: 'reporting', spec: { time_zone: ZONE } },
    provider('acme'), provider('flaky'), provider('shaky'),
    model('acme/large', PRICES.large), model('acme/small', PRICES.small), model('flaky/down', PRICES.small), model('shaky/down', PRICES.small),
    { kind: 'route', name: 'careful', spec: { targets: target('shaky', 'down'), fallbacks: target('acme', 'large') } },
    { kind: 'route', name: 'faq', spec: { targets: target('acme', 'small'), cache: { ttl: '1h' } } },
    { kind: 'limit', name: 'search-rate', spec: { match: { team: 'search' }, requests_per_minute: 6000 } },
    budget('search-month', { team: 'search' }, 500),
    budget('careful-tokens', { model: 'careful' }, 10000000, { unit: 'tokens', mode: 'soft' }),
    budget('per-person', { team: 'research' }, 100, { each: 'user' }),
    budget('per-session', { team: 'interns', user: 'nobody' }, 1, { each: 'session' }),
    budget('trial', { team: 'support' }, 1, { unit: 'requests', mode: 'soft', window: { every: 'once' } }),
    budget('support-week', { team: 'support' }, 100, { window: { every: 'rolling 7d' } }),
    budget('zero-interns', { team: 'interns' }, 0.01),
  ];
}

export class SixtyDays {
  // One entry for each request as its client saw it, with `micros` and `saved` in microdollars.
  requests = [];
  scores = [];
  keys = {};

  static async start() {
    const s = new SixtyDays();
    s.provider = await startProvider();
    s.clock = new FakeClock(VISITS[0]);
    try {
      s.cluster = await Cluster.start({ env: s.clock.env, more: 'records: {keep: 90d}' });
      await s.#fill();
    } catch (e) {
      await s.stop();
      throw e;
    }
    return s;
  }

  async stop() {
    this.provider.close().closeAllConnections();
    await this.cluster?.stop();
  }

  async #fill() {
    const { cluster } = this;
    await cluster.apply(...TEAMS.map((name) => ({ kind: 'team', name, spec: {} })));
    for (const team of TEAMS) this.keys[team] = (await cluster.key({ team, name: `${team}-app` })).secret;
    await cluster.until('the newest kinds are accepted', () => cluster.apply(...resources(this.provider.address().port)));
    for (const [no, at] of VISITS.entries()) {
      if (no > 0) await this.clock.move(cluster, at);
      // A request to the gateway would be recorded, so the admin API is asked whether each node has the last change.
      for (const n of cluster.nodes) await cluster.until('the routes are known', () => cluster.admin('GET', 'routes/faq/explain', undefined, n));
      await cluster.until('the ledger has the new time', async () => Date.parse((await cluster.admin('GET', 'budgets/support-week/history')).starts_at) + 7 * DAY > at - 1000);
      await this.#visit(no, at === TODAY);
      await this.settled();
    }
  }

  async #visit(no, isLast) {
    // Research is idle after the first of March.
    for (const [i, [team, user]] of PEOPLE.slice(0, this.clock.now() > tokyo(3, 2) ? -1 : undefined).entries()) {
      const tokens = { input: 1000 + 370 * no + 110 * i, cached: i % 2 * 400, output: 50 + 13 * i + no };
      await this.send({ team, user, model: 'acme/large', stream: i % 2 === 0, node: i % 3, ...tokens });
      if ((no + i) % 2 === 0) await this.send({ team, user, model: 'acme/small', node: no % 3, ...tokens });
    }
    const ada = { team: 'search', user: 'ada', input: 20000 + no, cached: 0, output: 90 };
    await this.send({ ...ada, model: 'careful' });
    for (const node of [0, 0, 1]) await this.send({ ...ada, model: 'faq', node });
    await this.send({ ...ada, model: 'nobody/none' }, 404);
    if (isLast) {
      for (let i = 0; i < 3; i++) await this.send({ ...ada, model: 'flaky/down', node: i }, 500);
      for (let i = 0; i < 2; i++) await this.send({ ...ada, team: 'interns', user: 'sam', model: 'acme/large' }, 429);
    }
    await this.#score(no);
  }

  async send({ team, user, model: asked, node = 0, stream = false, ...tokens }, atLeast = 200) {
    const at = this.clock.now(), session = `${user}-${new Date(at).toISOString().slice(0, 13)}`;
    const r = await fetch(`${this.cluster.gatewayUrl(this.cluster.nodes[node])}/v1/chat/completions`, {
      method: 'POST', headers: { authorization: `Bearer ${this.keys[team]}`, 'x-quorate-user': user, 'x-quorate-session': session },
      body: JSON.stringify({ model: asked, stream, max_tokens: 200, messages: [{ role: 'user', content: JSON.stringify(tokens) + ' '.repeat(tokens.input) }] }) });
    const text = await r.text();
    assert.ok(atLeast === 200 ? r.status === 200 : r.status >= atLeast, `${asked}: ${r.status} ${text}`);
    const hit = ['hit', 'shared'].includes(r.headers.get('x-quorate-cache')), billed = r.ok && !hit;
    const model = { careful: 'large', faq: 'small' }[asked] ?? asked.split('/')[1], price = PRICES[model];
    const full = r.ok ? (tokens.input - tokens.cached) * price.input + tokens.cached * price.cached + tokens.output * price.output : 0;
    this.requests.push({
      id: r.headers.get('x-request-id'), at, team, user, session, asked, model, stream, hit, billed, failed: !r.ok,
      micros: billed ? full : 0, saved: hit ? full : billed ? tokens.cached * (price.input - price.cached) : 0,
      input: billed ? tokens.input : 0, output: billed ? tokens.output : 0,
    });
  }

  async #score(no) {
    const score = { name: 'helpful', value: (no % 4) / 4, sessionId: this.requests.findLast((r) => r.team === 'search').session };
    const r = await fetch(`${this.cluster.gatewayUrl(this.cluster.nodes[0])}/api/public/scores`, {
      method: 'POST', headers: { 'authorization': `Bearer ${this.keys.search}`, 'content-type': 'application/json' }, body: JSON.stringify(score) });
    assert.equal(r.status, 200, await r.text());
    this.scores.push({ ...score, at: this.clock.now() });
  }

  // Waits until every request so far is in the records and in usage.
  settled() {
    const billed = this.requests.filter((r) => r.billed).length;
    return this.cluster.until('all requests are counted', async () => {
      const { total } = await this.cluster.admin('GET', 'usage?by=team&total=true');
      const records = await this.cluster.admin('POST', 'query', { from: 'requests', limit: 1, total: true });
      return total.requests - total.errors === billed && records.total === this.requests.length;
    });
  }
}

export const sum = (list, field) => list.reduce((n, x) => n + Number(x[field]), 0);
