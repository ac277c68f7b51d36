// The audit log reaches webhooks and OTLP receivers whole. QUORATE_OUTAGE_S is the least time for which they are down.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import test, { after, before } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { listen, metric, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { Receiver } from '../lib/receiver.mjs';

const OUTAGE_MS = 1000 * (process.env.QUORATE_OUTAGE_S ?? 0), secret = { value: 'signing secret' };
let cluster, siem;

const webhook = (name, spec) => cluster.admin('PUT', `webhooks/${name}`, spec);
const change = (name) => cluster.until('the change is made', () => cluster.admin('PUT', `teams/${name}`, {}));

async function collector(t) {
  const c = { status: 200, answer: {}, entries: [] };
  const port = await listen(t, http.createServer(async (q, r) => {
    const request = await json(q).catch(() => null);
    c.headers = q.headers;
    for (const record of request && c.status === 200 ? request.resourceLogs[0].scopeLogs[0].logRecords : []) {
      const fields = Object.fromEntries((record.attributes ?? []).map(({ key, value }) => [key.replace('quorate.audit.', ''), value.stringValue ?? Number(value.intValue)]));
      c.entries.push({ ...fields, text: record.body.stringValue, record });
    }
    r.writeHead(c.status, { 'content-type': 'application/json' }).end(JSON.stringify(c.answer));
  }));
  return Object.assign(c, { url: `http://127.0.0.1:${port}/v1/logs` });
}

// Drops repetitions, and checks the chain with nothing but what was received.
function verified(entries) {
  const once = [...new Map(entries.map((e) => [e.no, e])).values()];
  let hash = once[0].previous_hash;
  return once.map((e) => {
    assert.equal(e.previous_hash, hash);
    hash = createHash('sha256').update(hash, 'hex').update(e.text).digest('hex');
    assert.equal(e.hash, hash);
    return { no: e.no, hash, text: e.text };
  });
}

before(async () => {
  [cluster, siem] = await Promise.all([Cluster.start(), Receiver.start(secret.value)]);
  await cluster.until('the event exists', () => webhook('siem', { url: `${siem.url}/siem`, secret, events: ['audit', 'budget.alert'] }));
});
after(() => Promise.all([cluster.stop(), siem.stop()]));

test('a webhook that cannot work is refused', async () => {
  const { url } = siem;
  for (const [spec, why] of [[{ url, secret, events: ['audit'], names: 'a' }, /no names/], [{ url, format: 'slack', events: ['audit'] }, /json or otlp/],
    [{ url, format: 'otlp', events: ['budget.alert'] }, /only audit/], [{ url, format: 'otlp', secret }, /expected headers/], [{ format: 'otlp' }, /url/], [{ url, format: 'json' }, /secret/]]) {
    await assert.rejects(webhook('wrong', spec), why);
  }
});

test('an OTLP receiver needs no secret, can be tested, and its rejections are counted', async (t) => {
  const otlp = await collector(t);
  otlp.answer = { partialSuccess: { rejectedLogRecords: '1' } };
  await webhook('open', { url: otlp.url, format: 'otlp' });
  await cluster.until('it is counted', async () => await metric(cluster, await cluster.leader(), 'webhook_given_up_total') > 0);
  const [{ record, text }] = otlp.entries;
  assert.equal(record.timeUnixNano, `${Date.parse(JSON.parse(text).at)}000000`);
  await cluster.admin('POST', 'webhooks/open/test');
  assert.ok(otlp.entries.some((e) => e.record.eventName === 'quorate.webhook.test'));
  await cluster.admin('DELETE', 'webhooks/open');
});

const statusOf = (name) => cluster.admin('GET', `webhooks/${name}/status`);
const caughtUp = (name) => cluster.until(`${name} catches up`, () => statusOf(name).then((s) => s.audit_told === s.audit_newest && s));

// Answers with what @judge returns for the names in a request: a status, or [status, headers].
async function picky(t, name, judge) {
  const c = { judge, requests: [] };
  const port = await listen(t, http.createServer(async (q, r) => {
    const names = (await json(q)).resourceLogs[0].scopeLogs[0].logRecords.map((record) => JSON.parse(record.body.stringValue).name);
    const answer = [c.judge(names)].flat();
    c.requests.push({ names, status: answer[0], at: performance.now() });
    r.writeHead(...answer).end('{}');
  }));
  await webhook(name, { url: `http://127.0.0.1:${port}/v1/logs`, format: 'otlp' });
  t.after(() => cluster.admin('DELETE', `webhooks/${name}`));
  await caughtUp(name);
  return Object.assign(c, { taken: () => c.requests.filter((q) => q.status === 200).flatMap((q) => q.names) });
}
const teams = (...names) => cluster.apply(...names.map((name) => ({ kind: 'team', name, spec: {} })));

test('an entry that an OTLP receiver refuses is reported, and takes no other with it', async (t) => {
  const otlp = await picky(t, 'picky', (names) => names.map((name) => ({ bad: 400, large: 413 })[name]).find(Boolean) ?? 200);
  await teams('good1', 'bad', 'large', 'good2');
  const status = await caughtUp('picky');
  assert.deepEqual([otlp.taken().slice(1).sort(), status.audit_lost], [['good1', 'good2'], 2]);
  assert.match(status.last_error, /^status (400|413)$/);
  for (const name of ['bad', 'large']) assert.equal(otlp.requests.filter((q) => q.names.join() === name).length, 1, name);
  await cluster.until('doctor reports it', async () => /audit +warning +Webhooks have missed 2 /.test((await cluster.ctl('doctor')).out));
});

test('an entry survives a passing error that OTLP would not retry', async (t) => {
  const receivers = [];
  for (const status of [401, 404, 408, 500]) {
    const faults = [status];
    receivers.push([`once${status}`, await picky(t, `once${status}`, (names) => (names.includes('survivor') && faults.pop()) || 200)]);
  }
  await teams('survivor');
  for (const [name, otlp] of receivers) assert.deepEqual([(await caughtUp(name)).audit_lost, otlp.taken().includes('survivor')], [0, true], name);
});

test('a receiver that refuses every entry does not use up the log', async (t) => {
  const otlp = await picky(t, 'broken', () => 200);
  otlp.judge = () => 400;
  await teams(...Array.from({ length: 50 }, (_, i) => `many${i}`));
  await cluster.until('it backs off', async () => (await statusOf('broken')).audit_lost >= 4);
  otlp.judge = () => 200;
  const { audit_lost: lost } = await caughtUp('broken');
  assert.ok(lost < 10 && otlp.taken().filter((name) => name.startsWith('many')).length === 50 - lost, `${lost} are lost`);
});

test('entries wait for an OTLP receiver that refuses everything, and for Retry-After', async (t) => {
  const otlp = await picky(t, 'locked', () => 200);
  otlp.judge = () => 401;
  await teams('kept');
  await cluster.until('it is sent again', async () => otlp.requests.filter((q) => q.names.includes('kept')).length >= 2);
  for (const n of cluster.nodes) await cluster.until('every node knows', async () => await metric(cluster, n, 'audit_webhooks_failing') === 1);
  assert.match((await cluster.ctl('doctor')).out, /audit +warning +The webhook locked is failing.*last error: status 401/);
  otlp.judge = () => 200;
  const { audit_lost: lost, failing, last_error: error } = await caughtUp('locked');
  assert.deepEqual([lost, failing, error, otlp.taken().at(-1)], [0, false, 'status 401', 'kept']);

  const answers = [200, [429, { 'retry-after': '3' }]];
  otlp.judge = () => answers.pop();
  await teams('later');
  await caughtUp('locked');
  assert.ok(otlp.requests.at(-1).at - otlp.requests.at(-2).at > 2900);
});

test('a team admin is refused before entries are lost, and can still rotate and revoke', async (t) => {
  const single = await Cluster.start({ nodes: 1 }), otlp = await collector(t);
  t.after(() => single.stop());
  await teamKey(single);
  otlp.status = 503;
  await single.admin('PUT', 'webhooks/otlp', { url: otlp.url, format: 'otlp' });
  const { secret: lead } = await single.admin('POST', 'tokens', { name: 'lead', role: 'team', team: 'a' });
  const ask = (where, body) => fetch(`http://127.0.0.1:${single.nodes[0].admin}/admin/v1/${where}`, { method: 'POST', headers: { authorization: `Bearer ${lead}` }, body: JSON.stringify(body) });
  const write = (round) => ask('apply', { resources: Array.from({ length: 8 }, (_, i) => ({ kind: 'prompt', name: `p${round}-${i}`, spec: { team: 'a', messages: [{ role: 'user', content: 'x'.repeat(50000) }] } })) });
  assert.equal((await ask('keys', { name: 'own', team: 'a' })).status, 201);
  let round = 0, refusal;
  while ((refusal = await write(round)).ok) assert.ok(++round < 10);
  assert.deepEqual([refusal.status, refusal.headers.get('retry-after')], [503, '1']);
  assert.match(await refusal.text(), /has not yet taken the audit entries/);
  for (const action of ['rotate', 'revoke']) assert.ok((await ask(`keys/own/${action}`, {})).ok, action);
  for (let i = 0; i < 10; i++) {
    await single.apply(...Array.from({ length: 14 }, (_, k) => ({ kind: 'prompt', name: `big${i}-${k}`, spec: { messages: [{ role: 'user', content: 'y'.repeat(50000) }] } })));
  }
  assert.ok((await single.admin('GET', 'audit/chain?limit=1')).start.no > 5, 'the first entries have left the chain');

  otlp.status = 200;
  await single.admin('PATCH', 'webhooks/otlp', { allow_private: true }); // This ends the backoff.
  await single.until('it catches up', () => single.admin('GET', 'webhooks/otlp/status').then((s) => s.audit_told === s.audit_newest));
  assert.equal(JSON.parse(verified(otlp.entries)[0].text).name, 'otlp');
  assert.equal((await write(round)).status, 200);
});

test('receivers that are down while the leader dies get every entry in order, and verify the chain', async (t) => {
  const otlp = await collector(t);
  await webhook('otlp', { url: otlp.url, format: 'otlp', secret: { value: 'Authorization=Basic%20YQ==, x-tenant=7' } });
  await webhook('default', { url: `${siem.url}/default`, secret });
  await cluster.until('it delivers', async () => otlp.entries.length >= 2);

  siem.answer = () => 0;
  otlp.status = 503;
  const outage = pause(OUTAGE_MS);
  await cluster.apply(...Array.from({ length: 20 }, (_, i) => ({ kind: 'team', name: `t${i}`, spec: {} })),
    { kind: 'budget', name: 'b', spec: { match: { team: 't0' }, unit: 'usd', limit: 10, window: { every: 'once' }, alerts: [50] } });
  assert.equal((await cluster.ctl('budget', 'adjust', 'b', '-6usd', '--reason', 'é "quoted" \\ 😀')).code, 0);
  await cluster.until('a delivery fails', async () => siem.got.some((g) => g.status === 0));
  await cluster.kill(await cluster.leader());
  await change('during');
  await outage;
  siem.answer = () => 204;
  otlp.status = 200;
  await change('afterwards');

  const { links } = await cluster.admin('GET', 'audit/chain'), last = links.at(-1).no;
  const pushed = () => siem.taken().filter((g) => g.type === 'audit');
  for (const [name, entries] of [['siem', () => pushed().map((g) => g.body)], ['otlp', () => otlp.entries]]) {
    await cluster.until(`${name} catches up`, async () => (await cluster.admin('GET', `webhooks/${name}/status`)).audit_told >= last, 60000 + 2 * OUTAGE_MS);
    assert.deepEqual(verified(entries()).filter((e) => e.no <= last), links.slice(links.findIndex((l) => JSON.parse(l.text).name === name)));
  }
  assert.ok(pushed().every((g) => g.signed && g.url === '/siem' && g.id === `audit-${g.body.no}` && g.id === g.body.id));
  assert.ok(siem.taken().some((g) => g.type === 'budget.alert' && g.url === '/siem'));
  assert.deepEqual([otlp.headers.authorization, otlp.headers['x-tenant']], ['Basic YQ==', '7']);
});
