// A target whose calls do not end usefully is avoided: by everybody if a probe fails too, and otherwise by the team whom it concerns.
// tests/unit/gov_health/test_days.c covers the timing of these and further outages.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import test from 'node:test';
import { listen, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { refusesList } from '../lib/provider.mjs';

const USAGE = { prompt_tokens: 8, completion_tokens: 2, total_tokens: 10 };
const event = (delta, more) => `data: ${JSON.stringify({ choices: [{ index: 0, delta, finish_reason: more ? 'stop' : null }], ...more })}\n\n`;
const sendJson = (r, status, body) => r.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
const serverError = (r) => sendJson(r, 500, { error: { message: 'The server had an error.', type: 'server_error' } });
const firstToken = (r) => r.writeHead(200, { 'content-type': 'text/event-stream' }).write(event({ role: 'assistant', content: 'Let' }));

// If `fault` returns true, it has dealt with the call.
async function mock(t, name) {
  const p = { fault: () => false, calls: [] };
  const port = await listen(t, http.createServer(async (q, r) => {
    if (refusesList(q, r)) return;
    const body = await json(q), text = body.prompt ?? body.messages[0].content, message = { role: 'assistant', content: `from ${name}` };
    const call = { body, text, isProbe: text === 'Hi', key: q.headers.authorization?.slice('Bearer '.length) };
    p.calls.push(call);
    if (p.fault(call, r)) return;
    if (body.prompt) sendJson(r, 200, { created: 1, data: [{ revised_prompt: message.content, b64_json: 'AA==' }] });
    else if (body.stream) r.writeHead(200, { 'content-type': 'text/event-stream' }).end(`${event(message, { usage: USAGE })}data: [DONE]\n\n`);
    else sendJson(r, 200, { choices: [{ index: 0, finish_reason: 'stop', message }], usage: USAGE });
  }));
  p.probes = () => p.calls.filter(({ isProbe }) => isProbe);
  p.resources = (spec) => [
    { kind: 'provider', name, spec: { dialect: 'openai', base_url: `http://127.0.0.1:${port}/v1`, behaves_as: 'openai', ...spec } },
    { kind: 'model', name: `${name}/m`, spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 2, max_output_tokens: 1000, reasoning_bounded: true } }];
  return p;
}

// The defaults need 20 s to confirm an outage, so the cases run side by side, each with its own provider.
test('degraded targets', { concurrency: true, timeout: 180_000 }, async (t) => {
  const c = await Cluster.start({ workers: 2 });
  t.after(() => c.stop());
  await teamKey(c);
  await c.apply(...(await mock(t, 'spare')).resources(), ...['ann', 'bob'].map((name) => ({ kind: 'team', name, spec: {} })));
  const [ann, bob, bobs] = await Promise.all(['ann', 'bob', 'bob'].map(async (team) => (await c.key({ team })).secret));
  const [n1, n2] = c.nodes;

  const WAITS = { hedge: 'never' }; // A request that goes on waiting keeps the probes coming.
  async function world(name, provider, route) {
    const p = await mock(t, name);
    await c.apply(...p.resources(provider),
      { kind: 'route', name, spec: { targets: [{ provider: name, model: 'm' }], fallbacks: [{ provider: 'spare', model: 'm' }], ...route } });
    p.ask = async (node, { key = ann, text = 'private', path = 'chat/completions', signal, ...more } = {}) => {
      const body = JSON.stringify({ model: name, ...!more.prompt && { max_tokens: 50, messages: [{ role: 'user', content: text }] }, ...more });
      const response = fetch(`${c.gatewayUrl(node)}/v1/${path}`, { method: 'POST', headers: { authorization: `Bearer ${key}` }, body, signal });
      return /"from (\w+)"/.exec(await response.then((r) => r.text()).catch(() => ''))?.[1];
    };
    p.rows = async (node) => (await c.admin('GET', 'health', undefined, node)).items.filter((i) => i.name.startsWith(`${name}/m`));
    p.incidents = async () => (await c.admin('GET', `incidents?provider=${name}`)).items;
    p.shows = (states) => c.until(`${name} is ${states}`, async () => (await Promise.all(c.nodes.map(p.rows)))
      .every((rows) => rows.map(({ state }) => state).join() === states), 60_000);
    await c.caughtUp();
    return p;
  }

  await Promise.all([
    t.test('one stalled stream moves the streams, and a streamed probe brings them back', async () => {
      const p = await world('stalls');
      p.fault = ({ body }, r) => body.stream && (firstToken(r), true);
      p.ask(n1, { stream: true });
      await p.shows('degraded');
      assert.deepEqual([await p.ask(n2, { key: bob, stream: true }), await p.ask(n2, { key: bob })], ['spare', 'stalls']);
      await c.until('the log has the reason', async () => (
        await c.admin('POST', 'query', { from: 'requests', filter: 'diverted_reason=degraded' })).items.length > 0);
      p.fault = () => false;
      await c.until('it is back', async () => await p.ask(n2, { stream: true }) === 'stalls', 60_000);
      assert.deepEqual([p.probes().at(-1).body.stream, p.probes().at(-1).body.max_completion_tokens], [true, 16]);
    }),

    t.test('a credential that hangs is probed, avoided and used again', async () => {
      const p = await world('keys', { api_keys: ['good', 'bad'] });
      p.fault = ({ key }) => key === 'bad';
      const hanging = () => p.calls.filter(({ key, isProbe }) => key === 'bad' && !isProbe).length;
      await c.until('a call hangs', async () => { p.ask(n1); return hanging() > 0; });
      // Further calls show that the target works.
      await c.until('it is avoided', async () => { p.ask(n1); return (await p.rows(n1)).length === 2; }, 60_000);
      await c.until('every node knows', async () => (await Promise.all(c.nodes.map(p.rows))).every((rows) => rows.length === 2));
      assert.equal((await p.rows(n1))[0].state, 'ok');
      await c.until('its incident names it by position', async () => (await p.incidents())[0]?.credential === '2');
      for (const n of [...c.nodes, ...c.nodes]) assert.equal(await p.ask(n), 'keys');
      p.fault = () => false;
      await c.until('it is back', async () => await p.ask(n1) && (await p.rows(n1)).length === 1, 60_000);
    }),

    t.test("one team's errors reorder the targets only for that team, whatever its keys", async () => {
      const p = await world('provoked');
      p.fault = ({ text }, r) => text === 'poison' && serverError(r);
      assert.equal(await p.ask(n1), 'provoked');
      for (let i = 0; i < 30; i++) assert.equal(await p.ask(n1, { key: i % 2 ? bob : bobs, text: 'poison' }), 'spare');
      assert.ok(p.calls.filter(({ text }) => text === 'poison').length < 15);
      assert.equal(await p.ask(n1), 'provoked');
      await p.shows('ok');
    }),

    t.test('a probe decides whether the errors of the only team are an outage', async () => {
      const [provoked, down] = [await world('alone'), await world('down')];
      provoked.fault = ({ text }, r) => text === 'poison' && serverError(r);
      down.fault = (_, r) => serverError(r);
      const burst = async (p) => assert.deepEqual(
        await Promise.all(Array.from({ length: 30 }, () => p.ask(n1, { key: bob, text: 'poison' }))), Array(30).fill('spare'));
      await burst(provoked);
      await c.until('the breaker of the other one is open', async () => {
        await Promise.all([burst(provoked), burst(down)]);
        return (await down.rows(n2)).some(({ state }) => ['open', 'probing'].includes(state));
      });
      assert.deepEqual([(await provoked.incidents()).length, (await down.incidents()).length], [0, 1]);
      assert.deepEqual([await provoked.ask(n2), await provoked.ask(n1)], ['alone', 'alone']);
    }),

    t.test('a 429 rests a credential for that model only, and hides no hang of another', async () => {
      const [two, one] = [await world('daily', { api_keys: ['first', 'second'] }), await world('single', { api_key: 'only' })];
      const limited = (r) => r.writeHead(429, { 'content-type': 'application/json', 'retry-after': '3600' })
        .end(JSON.stringify({ error: { message: 'Rate limit reached for mini.', code: 'rate_limit_exceeded' } }));
      two.fault = ({ body, key }, r) => body.model === 'mini' && key === 'first' && limited(r);
      const firsts = (model) => two.calls.filter(({ body, key }) => body.model === model && key === 'first').length;
      for (let i = 0; i < 12; i++) assert.equal(await two.ask(n1, { model: 'daily/mini' }), 'daily');
      for (let i = 0; i < 12; i++) assert.equal(await two.ask(n1), 'daily');
      assert.deepEqual([firsts('mini'), firsts('m') > 0], [1, true]);
      one.fault = ({ body }, r) => body.model !== 'mini' || limited(r);
      await one.ask(n1, { model: 'single/mini' });
      assert.equal(await one.ask(n1), 'spare');
      assert.deepEqual(await two.incidents(), []);
    }),

    t.test('providers that are called alternately each use all their credentials', async () => {
      const pair = [await world('left', { api_keys: ['a', 'b'] }), await world('right', { api_keys: ['a', 'b'] })];
      const agent = new http.Agent({ keepAlive: true, maxSockets: 1 }); // One connection stays with one worker.
      t.after(() => agent.destroy());
      for (let i = 0; i < 8; i++) {
        const q = http.request(`${c.gatewayUrl(c.nodes[2])}/v1/chat/completions`, { agent, method: 'POST', headers: { authorization: `Bearer ${ann}` } })
          .end(JSON.stringify({ model: i % 2 ? 'left' : 'right', messages: [{ role: 'user', content: `Turn ${i}` }] }));
        await json((await once(q, 'response'))[0]);
      }
      for (const p of pair) assert.deepEqual(p.calls.map(({ key }) => key).sort(), ['a', 'a', 'b', 'b']);
    }),

    t.test('trials find a recovery if no request can start a probe', async () => {
      const p = await world('drawing');
      p.fault = ({ isProbe }, r) => !isProbe || serverError(r);
      const left = new AbortController();
      p.ask(n1, { signal: left.signal });
      await c.until('it has an incident', async () => (await p.incidents()).length > 0, 60_000);
      left.abort();
      p.fault = ({ isProbe }, r) => isProbe && serverError(r);
      const draw = () => p.ask(n2, { path: 'images/generations', prompt: 'A cat' });
      assert.equal(await draw(), 'spare');
      await c.until('it is back', async () => await draw() === 'drawing', 60_000);
    }),

    t.test("a probe's timeout costs an estimate, and its doubt counts toward the daily limit", async () => {
      // A node's part of the limit is 0.001 USD, which is less than the worst case of one probe.
      const [limited, free] = [await world('doubted', { probe_usd_per_day: 0.003 }, WAITS), await world('proxied', {}, WAITS)];
      for (const p of [limited, free]) {
        p.fault = ({ isProbe }, r) => !isProbe || sendJson(r, 504, { message: 'Endpoint request timed out' });
        p.ask(n1);
      }
      await c.until('the fourth probe', async () => free.probes().length >= 4, 90_000);
      assert.equal(limited.probes().length, 2);
      const { items } = await c.admin('POST', 'query', { from: 'requests', filter: 'provider=doubted name=internal status=504' });
      assert.deepEqual(items.map((row) => [row.input_tokens, row.output_tokens, row.cost_usd].map(Number)), Array(2).fill([8, 0, 0.000008]));
    }),

    t.test('empty responses for several teams move the traffic', async () => {
      const p = await world('empty');
      p.fault = (_, r) => sendJson(r, 200, { choices: [], usage: { prompt_tokens: 8, completion_tokens: 0, total_tokens: 8 } });
      const servers = [];
      for (let i = 0; i < 20; i++) servers.push(await p.ask(n2, { key: i % 2 ? ann : bob }));
      assert.deepEqual(servers, Array(20).fill('spare'));
      await p.shows('degraded');
    }),

    t.test('one stream that breaks after its first token starts the probes that eject', async () => {
      const p = await world('breaks');
      const error = 'data: {"error":{"message":"Overloaded","type":"server_error"}}\n\n';
      p.fault = ({ body }, r) => (body.stream ? (firstToken(r), r.end(error)) : serverError(r), true);
      await p.ask(n1, { stream: true });
      await c.until('it is ejected', async () => (await p.rows(n1))[0].state !== 'ok');
      assert.equal(await p.ask(n1, { key: bob, stream: true }), 'spare');
      assert.equal(p.calls.length - p.probes().length, 1);
    }),

    t.test('a target that is out for 429s gets no trial while its probes get them too', async () => {
      const p = await world('throttled');
      const isServedAfter = (n) => async () => await p.ask(n1) === 'spare' && p.probes().length >= n;
      p.fault = (_, r) => sendJson(r, 429, { error: { message: 'Rate limit reached for requests', type: 'rate_limit_exceeded' } });
      await c.until('it is ejected', isServedAfter(1));
      const n = p.calls.length - p.probes().length;
      await c.until('two more probes have failed', isServedAfter(p.probes().length + 2), 60_000);
      assert.equal(p.calls.length - p.probes().length, n);
      p.fault = () => false;
      await c.until('it is back', async () => await p.ask(n1) === 'throttled', 60_000);
    }),

    t.test('a rejected probe ends no silence', async () => {
      const p = await world('strict', {}, WAITS);
      p.fault = () => true;
      p.ask(n1);
      await p.shows('silent');
      p.fault = ({ isProbe }, r) => !isProbe || sendJson(r, 400, { error: { message: 'A field is missing.', type: 'invalid_request_error' } });
      await c.until('a probe is rejected', async () => (
        await c.admin('POST', 'query', { from: 'requests', filter: 'provider=strict name=internal status=400' })).items.length > 0, 60_000);
      await p.shows('silent');
    }),

    t.test('calls that wait start probes, until the daily limit is spent', async () => {
      const [limited, off, free] = [await world('limited', { probe_usd_per_day: 0.0003 }), await world('off', { probe_usd_per_day: 0 }),
        await world('free')];
      for (const p of [limited, off, free]) p.fault = ({ isProbe }) => !isProbe;
      for (let n = 1; n <= 3; n++) {
        for (const p of [limited, off, free]) p.ask(n1);
        await c.until(`probe ${n}`, async () => free.probes().length >= n, 90_000);
      }
      assert.deepEqual([limited.probes().length, off.probes().length], [1, 0]);
      await free.shows('ok');
    }),
  ]);
});
