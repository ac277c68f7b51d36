// A node that cannot serve correctly is not ready and says why. runbook.test.mjs covers recovered clusters.
import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

let c, key;
async function readyz(port, query = '') {
  const r = await fetch(`http://127.0.0.1:${port}/readyz${query}`);
  return { code: r.status, ...await r.json() };
}
async function models(n) {
  const r = await fetch(`${c.gatewayUrl(n)}/v1/models`, { headers: { authorization: `Bearer ${key.secret}` } });
  return (await r.json()).error?.code ?? r.status;
}
const becomes = (n, status) => c.until(`${n.name} is ${status}`, async () => (await readyz(n.gateway)).status === status);

test.before(async () => {
  c = await Cluster.start({ nodes: 1 });
  await c.apply({ kind: 'team', name: 'a', spec: {} });
  key = await c.key({ team: 'a' });
});
test.after(() => c.stop());

test('a gateway whose certificate the cluster rejects refuses keys until it is trusted again', { timeout: 120000 }, async () => {
  const [server] = c.nodes, gateway = await c.addGateway('g1');
  const shell = (command) => execFileSync('sh', ['-ec', command], { cwd: c.dir, stdio: 'pipe' });
  const token = await c.admin('POST', 'tokens', { name: 'ops', role: 'admin' });
  const admin = async (method, secret) => {
    const r = await fetch(`http://127.0.0.1:${gateway.admin}/admin/v1/teams/a?stale=true`, { method, headers: { authorization: `Bearer ${secret}` } });
    return (await r.json()).error?.code ?? r.status;
  };
  await c.ready();
  await c.kill(gateway);
  // Only the gateway's own CA file is replaced, so that it accepts a certificate that the server does not.
  shell(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=other -keyout other.key -out other.pem
    openssl req -x509 -CA other.pem -CAkey other.key -key quorate-gateway.key -subj /CN=quorate-gateway -out untrusted.pem \\
      -addext subjectAltName=DNS:quorate-gateway -addext basicConstraints=CA:FALSE
    cat ca.pem other.pem > both.pem; cp quorate-gateway.pem trusted.pem`);
  c.edit(gateway, (text) => text.replace('ca: ca.pem', 'ca: both.pem'));
  c.run(gateway);
  await c.ready();
  shell('cp untrusted.pem quorate-gateway.pem');
  await c.until('it has the new certificate', async () => c.log('g1').includes('certificates are read again'));
  await c.kill(server);
  c.run(server);

  await becomes(gateway, 'refused');
  assert.equal(await models(gateway), 'not_ready');
  assert.deepEqual([await admin('GET', key.secret), await admin('DELETE', token.secret), await admin('GET', token.secret)],
    ['not_ready', 'not_ready', 200]);
  shell('cp trusted.pem quorate-gateway.pem');
  await becomes(gateway, 'ready');
  assert.equal(await models(gateway), 200);
  await c.kill(gateway);
});

test('a low disk shows on both ports, in the log, in the metrics and in doctor', { timeout: 120000 }, async () => {
  const [n] = c.nodes, reason = 'The disk of this node is nearly full.';
  const metrics = async () => (await fetch(`http://127.0.0.1:${n.admin}/metrics`)).text();
  await c.until('it counts as ready', async () => /^quorate_ready 1$/m.test(await metrics()));
  assert.match(await metrics(), /^quorate_thread_latency_seconds_count\{thread="raft"\} [1-9]/m);
  await c.kill(n);
  c.edit(n, (text) => text.replace('limits: {', 'limits: {disk_low: 1000000GiB, '));
  c.run(n);

  await becomes(n, 'disk low');
  assert.deepEqual(await readyz(n.gateway, '?quorum=1'), { code: 503, status: 'disk low', reason });
  assert.deepEqual(await readyz(n.admin), { code: 503, status: 'not ready', reason });
  assert.match(await metrics(), /^quorate_ready 0$/m);
  assert.match((await c.ctl('doctor')).out, /n1 is not ready. The disk/);
  await c.until('it is logged', async () => /this node is not ready.*disk low/.test(c.log('n1')));
});
