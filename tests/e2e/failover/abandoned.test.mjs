// What a call holds, and what is logged, once its client has left.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import test from 'node:test';
import { listen } from '../lib/chat.mjs';
import { Receiver } from '../lib/receiver.mjs';
import { fails, says, targets } from '../lib/targets.mjs';

const PRICE = { input_usd_per_mtok: 1000, output_usd_per_mtok: 1000, max_output_tokens: 1000, reasoning_bounded: true }, COST = 0.015;
const event = (more) => `data: ${JSON.stringify({ id: 'chatcmpl-left', choices: [], ...more })}\n\n`;
const FIRST = event({ choices: [{ index: 0, delta: { content: 'First' } }] });
const REST = `${event({ choices: [{ index: 0, delta: {}, finish_reason: 'stop' }] })}${event({ usage: { prompt_tokens: 10, completion_tokens: 5 } })}data: [DONE]\n\n`;

test('a call whose client has left', async (t) => {
  const w = await targets(t), c = w.cluster;
  const isSilent = async (name, n) => (await c.admin('GET', 'health')).items.some((i) => i.name === `${name}/m` && i.waiting >= n);

  // A team with a provider of the same name, which keeps the calls that say "hold" in `held`, and probes too if `hangs`.
  async function world(name, { api, provider, more = [], hangs = false } = {}) {
    const held = [], behave = (res, q) => (q.raw.includes('hold') || hangs ? held.push({ res, q }) : says(name)(res, q));
    await c.apply(w.provider(name, behave, api, { probe_usd_per_day: hangs ? 1 : 0, ...provider }), { kind: 'model', name: `${name}/m`, spec: PRICE },
      { kind: 'team', name, spec: { record_content: true } }, ...more);
    const key = await w.key({ team: name }), authorization = `Bearer ${key}`;
    const send = ({ text = 'hold', model = `${name}/m`, stream, signal }) => fetch(`${w.url}/v1/chat/completions`, { method: 'POST', signal,
      headers: { authorization, 'x-quorate-user': 'ann' }, body: JSON.stringify({ model, stream, max_tokens: 5, messages: [{ role: 'user', content: text }] }) });
    // Sends @n requests, and leaves when the provider has them. A stream is left once its client has all that @begin writes.
    async function leave({ n = 1, begin, ready, ...options } = {}) {
      const leaving = new AbortController(), before = held.length, left = await w.metric('client_aborted_total');
      const asked = Array.from({ length: n }, () => send({ ...options, stream: begin !== undefined, signal: leaving.signal }).catch(() => {}));
      await c.until('the provider has them', async () => held.length === before + n);
      if (begin) {
        held.at(-1).res.writeHead(200, { 'content-type': 'text/event-stream' }).write(begin);
        const reader = (await asked[0]).body.getReader();
        for (let text = ''; !text.includes(begin.includes('[DONE]') ? '[DONE]' : 'First');) text += Buffer.from((await reader.read()).value);
      }
      await ready?.();
      leaving.abort();
      await c.until('the gateway has noticed', async () => await w.metric('client_aborted_total') === left + n);
      return held.at(-1);
    }
    const query = (filter, rest) => c.admin('POST', 'query', { from: 'requests', filter: `team=${name} ${filter}`, ...rest });
    return { held, key, send, leave, query, get: (path) => fetch(w.url + path, { headers: { authorization } }),
      ask: (model = `${name}/m`, options) => w.ask(model, { key, ...options }),
      row: (filter) => c.until(`${name} has a row with ${filter}`, async () => (await query(filter, { with: ['content'] })).items[0]) };
  }

  await t.test("frees its caller's slot, and keeps the provider's", async () => {
    const p = await world('slots', { provider: { concurrency: 2 }, more: [{ kind: 'limit', name: 'slots', spec: { match: { team: 'slots' }, concurrency: 1 } }] });
    await p.leave({ begin: FIRST });
    assert.equal((await p.ask()).status, 200);
    await p.leave();
    assert.match((await p.ask()).raw, /upstream_rate_limited/);
    p.held[0].res.end(REST);
    await c.until('the slot is back', async () => (await p.ask()).status === 200);
    p.held[1].res.destroy();
  });

  await t.test('is logged at once, and its cost follows', async () => {
    const billing = await Receiver.start('secret');
    t.after(() => billing.stop());
    const p = await world('logged', { more: [{ kind: 'webhook', name: 'billing', spec: { url: billing.url, secret: { value: 'secret' }, events: ['usage'] } }] });
    const { res } = await p.leave({ begin: FIRST }), { id } = await p.row('user=ann'), row = await p.row(`id=${id}`);
    assert.deepEqual([row.client_left, row.user, Number(row.cost_usd), row.code || ''], [true, 'ann', 0, '']);
    assert.match(JSON.stringify([row.input, row.output, row.why]), RegExp(`hold.*First.*${id}.late1`));
    assert.equal((await p.get('/v1/generation?id=chatcmpl-left')).status, 404, 'its cost is not known yet');
    res.end(REST);
    const late = await p.row('name=late');
    assert.deepEqual([late.id, late.user, late.key, late.provider, late.output_tokens, Number(late.cost_usd)], [`${id}.late1`, 'ann', row.key, 'logged', 5, COST]);
    const [sums] = (await p.query('user=ann', { measures: 'count,sum(cost)' })).groups;
    assert.deepEqual([sums.count, Number(sums['sum(cost)'])], [1, COST]);
    const item = (name) => c.until('a webhook gets it', async () => billing.got.flatMap((g) => g.body.items).find((i) => i.id === name));
    assert.deepEqual([await item(id), await item(late.id)].map((i) => [i.type, i.request_id, Number(i.cost_usd)]), [['request', id, 0], ['correction', id, COST]]);
    const { data } = await (await p.get('/v1/generation?id=chatcmpl-left')).json();
    assert.deepEqual([data.request_id, data.total_cost, data.tokens_completion, data.cancelled], [id, COST, 5, true]);
  });

  await t.test('has one row with its cost if it was complete', async () => {
    const p = await world('complete');
    await p.leave({ begin: FIRST + REST }); // The provider never ends its body.
    const row = await p.row('user=ann');
    assert.deepEqual([Number(row.cost_usd), row.code || '', /late/.test(row.why)], [COST, '', false]);
  });

  await t.test('starts a probe if it is silent, so that a hang shows without a fallback', async () => {
    const p = await world('hangs', { hangs: true });
    assert.equal((await p.ask('hangs/m', { headers: { 'x-quorate-timeout-ms': '3000' } })).status, 504);
    assert.equal((await p.row('error=true')).code, 'deadline_exceeded');
    await c.until('it is silent', async () => (await c.admin('GET', 'health')).items.some((i) => i.name === 'hangs/m' && i.state === 'silent'), 60_000);
    for (const { res } of p.held) res.destroy();
  });

  await t.test('has failed if its target has just lost a call, and has answered nobody since', async () => {
    const p = await world('lost'), failures = await w.metric('upstream_failures_total');
    fails(504)((await p.leave()).res);
    await c.until('it has failed', async () => await w.metric('upstream_failures_total') > failures);
    const { res } = await p.leave({ ready: () => c.until('it is silent', () => isSilent('lost', 1)) });
    await p.row('code=upstream_unanswered');
    res.destroy();
  });

  await t.test('has failed if several calls are silent, and nobody has been answered', async () => {
    const p = await world('crowd');
    await p.leave({ n: 3, ready: () => c.until('they are silent', () => isSilent('crowd', 3)) });
    await c.until('all are errors', async () => (await p.query('error=true code=upstream_unanswered')).items.length === 3);
    for (const { res } of p.held) res.destroy();
  });

  await t.test('keeps no translated prompt, and is still charged its usage', async () => {
    const p = await world('translated', { api: 'messages' }), text = `hold ${'word '.repeat(400_000)}`;
    const { res, q } = await p.leave({ text });
    await c.until('the prompt is gone', async () => await w.metric('bodies_bytes') < text.length / 10);
    says('pears')(res, q);
    assert.equal(Number((await p.row('name=late')).cost_usd), COST);
  });

  await t.test('is closed, and free, if the provider has not read its prompt', async () => {
    const deaf = net.createServer({ pauseOnConnect: true }), p = await world('deaf'), leaving = new AbortController();
    await c.apply({ kind: 'provider', name: 'deaf', spec: { dialect: 'openai', base_url: `http://127.0.0.1:${await listen(t, deaf)}/v1`, probe_usd_per_day: 0 } });
    const sockets = [], drained = await w.metric('upstream_drained_total'), attempts = await w.metric('upstream_attempts_total');
    deaf.on('connection', (socket) => sockets.push(socket.on('error', () => {})));
    t.after(() => sockets.forEach((socket) => socket.destroy()));
    await c.caughtUp();
    const asked = p.send({ text: 'word '.repeat(4_000_000), signal: leaving.signal }).catch(() => {});
    await c.until('it is being sent', async () => await w.metric('upstream_attempts_total') > attempts && sockets.length > 0);
    leaving.abort();
    await asked;
    const row = await p.row('user=ann');
    assert.deepEqual([Number(row.cost_usd), await w.metric('upstream_drained_total')], [0, drained]);
    await once(sockets.at(-1).resume(), 'close');
  });

  await t.test("is never closed because there are many, but its team's next calls go elsewhere", async () => {
    const spec = { targets: [{ provider: 'many', model: 'm' }], fallbacks: [{ provider: 'spare', model: 'm' }], silence: 'ignore', hedge: 'never' };
    const p = await world('many', { more: [w.provider('spare', says('spare')), { kind: 'route', name: 'many', spec }] });
    await p.leave({ n: 255, model: 'many' });
    assert.equal((await p.ask('many')).text, 'many');
    await p.leave({ model: 'many' });
    assert.deepEqual([(await p.ask('many')).text, (await w.ask('many')).text], ['spare', 'many']);
    const waiting = p.ask();
    await c.until('it waits, or was sent', async () => await w.metric('requests_open') > 0);
    assert.ok(p.held.every(({ res }) => !res.closed));
    for (const { res, q } of p.held) says('pears')(res, q);
    assert.equal((await waiting).text, 'many');
    await c.until('all are charged', async () => (await p.query('name=late', { limit: 300 })).items.length === 256);
  });
});
