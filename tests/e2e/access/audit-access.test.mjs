// The audit log records access and refusals with the client's address, and counts what repeats.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test, { after, before } from 'node:test';
import { metric, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';

let c, n1, g1;

async function send(port, method, where, token, address, body) {
  const r = await fetch(`http://127.0.0.1:${port}${where}`, { method, body: body && JSON.stringify(body), headers: { 'authorization': `Bearer ${token}`, 'x-forwarded-for': address } });
  await r.arrayBuffer();
  return r;
}
const admin = async (n, method, where, ...rest) => (await send(n.admin, method, `/admin/v1/${where}`, ...rest)).status;
const entries = async (wanted) => (await c.admin('GET', 'audit?access=true')).changes.filter((e) => Object.entries(wanted).every(([key, value]) => e[key] === value));
const audited = (wanted) => c.until(`the log has ${JSON.stringify(wanted)}`, async () => (await entries(wanted))[0]);
const token = async (name, role) => (await c.admin('POST', 'tokens', { name, role })).secret;

before(async () => {
  c = await Cluster.start({ nodes: 1, more: 'trusted_proxies: [127.0.0.1]' });
  [n1] = c.nodes;
  await teamKey(c);
  g1 = await c.addGateway('g1');
  await c.ready();
});
after(() => c.stop());

test('changes, backups and refused calls have their author and address', async () => {
  assert.equal(await admin(g1, 'PUT', 'teams/b', c.token, '127.0.1.1', {}), 200);
  await audited({ what: 'create', name: 'b', address: '127.0.1.1' });
  for (let i = 0; i < 2; i++) assert.equal(await admin(n1, 'GET', 'snapshot?telemetry=true', c.token, '127.0.1.2'), 200);
  await c.until('each backup has an entry', async () => (await entries({ what: 'download', name: 'state and records', who: 'admin', address: '127.0.1.2' })).length === 2);
  assert.equal(await admin(g1, 'DELETE', 'teams/b?secret=1', await token('ci', 'read'), '127.0.1.3'), 403);
  await audited({ what: 'refuse', kind: 'call', name: 'DELETE teams/b', who: 'ci', reason: 'forbidden', address: '127.0.1.3', node: 'g1' });

  assert.deepEqual((await c.admin('GET', 'audit?newest=2')).changes.map((e) => e.name), ['b', 'ci'], 'by default the API lists only changes');
  assert.match((await c.ctl('audit')).out, /download +snapshot.*127\.0\.1\.2/);
  assert.equal((await c.ctl('audit', 'verify')).code, 0);
});

test('reading records is audited for those who can see content', async () => {
  assert.equal(await admin(n1, 'GET', 'requests', await token('figures', 'analyst'), '127.0.2.1'), 200);
  assert.equal(await admin(n1, 'GET', 'requests', await token('viewer', 'read'), '127.0.2.2'), 200);
  await audited({ what: 'read', name: 'GET requests', who: 'viewer', address: '127.0.2.2', count: 1 });
  const key = await c.key({ name: 'reader', team: 'a', can: ['read'] });
  for (const where of ['v2/prompts', 'traces']) assert.equal((await send(n1.gateway, 'GET', `/api/public/${where}`, key.secret, '127.0.2.3')).status, 200);
  await audited({ what: 'read', name: 'GET /api/public/traces', who: 'key reader', address: '127.0.2.3' });
  assert.deepEqual((await entries({ what: 'read' })).map((e) => e.who), ['viewer', 'key reader']);
});

test('a scheduled backup has an entry', async () => {
  await c.admin('PUT', 'backups/daily', { directory: c.dir, every: '24h' });
  const { name } = await audited({ what: 'store', kind: 'snapshot', who: 'backup:daily', node: 'n1' });
  assert.ok(fs.existsSync(path.join(c.dir, name)));
  await c.admin('DELETE', 'backups/daily');
});

test('a flood with a revoked key is counted in a few entries, and unknown keys in none', async () => {
  const g2 = await c.addGateway('g2'), { secret } = await c.key({ name: 'gone', team: 'a' });
  await c.ready();
  await c.admin('POST', 'keys/gone/revoke', {});
  const refused = (key, address) => send(g2.gateway, 'GET', '/v1/models', key, address).then((r) => r.status === 401);
  await c.until('it is refused', () => refused(secret, '127.0.4.1'));
  await audited({ what: 'refuse', kind: 'gateway_credential', who: 'key gone', reason: 'revoked', address: '127.0.4.1', count: 1 });
  for (let i = 0; i < 200; i++) assert.ok(await refused(secret, `127.0.5.${i}`) && await refused(`qk-wrong${i}`, '127.0.4.2'));
  await c.kill(g2, 'SIGTERM');
  await c.until('all are counted', async () => (await entries({ kind: 'gateway_credential' })).reduce((sum, e) => sum + e.count, 0) === 201);
  assert.ok((await entries({ kind: 'gateway_credential' })).length <= 36);
});

test('wrong tokens from many addresses are all counted in a few entries, which a restore keeps', async () => {
  const refused = await Promise.all(Array.from({ length: 120 }, (_, i) => send(n1.admin, 'GET', '/admin/v1/scim/v2/Users', 'qt-wrong', `127.0.3.${i % 40}`)));
  assert.ok(refused.every((r) => r.status === 401 && r.headers.get('www-authenticate') === 'Bearer realm="quorate"'));
  assert.equal(await metric(c, n1, 'admin_auth_refused_total'), 120);
  await c.until('eight addresses and the rest are known', async () => (await entries({ kind: 'credential' })).length === 9);
  await c.kill(g1, 'SIGTERM');
  await c.kill(n1, 'SIGTERM');
  c.run(n1);
  await c.ready([n1]);
  const written = await entries({ kind: 'credential' });
  assert.deepEqual([written.length, written.reduce((sum, e) => sum + e.count, 0)], [18, 120]);
  assert.doesNotMatch(JSON.stringify(written), /qt-wrong/);

  const file = path.join(c.dir, 'state');
  assert.equal((await c.ctl('snapshot', 'save', file)).code, 0);
  await c.kill(n1, 'SIGTERM');
  fs.rmSync(path.join(c.dir, 'n1-data'), { recursive: true });
  assert.equal((await c.ctlOffline('snapshot', 'restore', file, '--config', path.join(c.dir, 'n1.yaml'))).code, 0);
  c.run(n1);
  await c.ready([n1]);
  const restored = await audited({ what: 'restore', node: 'n1' });
  assert.ok(restored.after.as_of < restored.at);
  assert.equal((await c.ctl('audit', 'verify')).code, 0);
});
