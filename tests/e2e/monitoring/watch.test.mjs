// Tests the dashboard and `quoratectl top` on three nodes during leadership changes and node failures.
import assert from 'node:assert';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import http from 'node:http';
import test, { after, before } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { ON_TERMINAL } from '../lib/on-terminal.mjs';
import { browserMissing, Page } from '../lib/page.mjs';

const skip = browserMissing;
let cluster, key;
before(async () => {
  cluster = await Cluster.start();
  await cluster.apply({ kind: 'team', name: 'research', spec: {} });
  key = (await cluster.key({ team: 'research' })).secret;
});
after(() => cluster.stop());

const chat = (n, secret = key) => fetch(`${cluster.gatewayUrl(n)}/v1/chat/completions`, {
  method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'Hello' }] }) });

test('top shows the request rates of nodes and teams', async () => {
  for (const n of cluster.nodes) await cluster.until('the key is known', async () => (await chat(n)).status === 200);
  let sampled = false;
  const top = cluster.ctl('top', '-o', 'json').finally(() => { sampled = true; });
  while (!sampled) assert.equal((await chat(cluster.nodes[1])).status, 200);
  const { code, out } = await top;
  assert.equal(code, 0);
  const { nodes, teams } = JSON.parse(out);
  assert.equal(nodes.filter((n) => n.role === 'leader').length, 1);
  assert.ok(nodes.find((n) => n.name === 'n2').requests_per_second > 0, out);
  assert.ok(teams.find((x) => x.name === 'research').requests_per_second > 0, out);
  assert.match((await cluster.ctl('top')).out, /^NODE +ROLE.*\n(.*\n)+\nTEAM.*\nresearch /);
});

test('top counts a refused request as an error', async () => {
  const errors = async () => JSON.parse((await cluster.ctl('top', '-o', 'json')).out).teams.find((x) => x.name === 'research')?.errors;
  const refused = await cluster.until('the key is known', async () => {
    const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${key}` },
      body: JSON.stringify({ model: 'nobody/has-this', messages: [{ role: 'user', content: 'Hello' }] }) });
    return r.status === 404 && r.headers.get('x-request-id');
  });
  await cluster.until('it is recorded', async () => (await cluster.admin('GET', `requests?id=${refused}`)).items.length === 1);
  assert.equal(await errors(), 1);
});

test('top omits teams so that the nodes fit the terminal', async (t) => {
  for (let i = 0; i < 6; i++) {
    await cluster.apply({ kind: 'team', name: `t${i}`, spec: {} });
    const { secret } = await cluster.key({ team: `t${i}` });
    await cluster.until('the key is known', async () => (await chat(cluster.nodes[0], secret)).status === 200);
  }
  await cluster.until('usage is known', async () => (await cluster.admin('GET', 'usage?by=team')).rows.length >= 6);
  const ctl = spawn('python3', ['-c', ON_TERMINAL, 'sh', '-c', 'stty rows 13; exec "$@"', 'sh', process.env.QUORATECTL, 'top',
    '--endpoint', `http://127.0.0.1:${cluster.nodes[0].admin}`, '--token-file', `${cluster.dir}/admin.token`]);
  t.after(() => ctl.kill());
  let seen = '';
  ctl.stdout.on('data', (text) => { seen += text; });
  const [screen] = await cluster.until('a screen is drawn', async () => /NODE.*?PROVIDER.*?\n/s.exec(seen));
  assert.ok(screen.split('\n').length <= 13, screen);
});

test('a slow command shows progress on a terminal and then clears it', { timeout: 60000 }, async (t) => {
  let answer, seen = '';
  const slow = http.createServer((q, r) => { answer = r; r.write(`{"items": []${' '.repeat(300000)}`); }).listen(0, '127.0.0.1');
  t.after(() => { slow.closeAllConnections(); slow.close(); });
  await once(slow, 'listening');
  const ctl = spawn('python3', ['-c', ON_TERMINAL, process.env.QUORATECTL, 'token', 'list', '-o', 'json',
    '--endpoint', `http://127.0.0.1:${slow.address().port}`, '--token-file', `${cluster.dir}/admin.token`]);
  ctl.stdout.on('data', (text) => { seen += text; });
  await cluster.until('progress is shown', async () => /\d+ s, call 1, 0.3 MB/.test(seen));
  answer.end('}');
  await once(ctl, 'close');
  assert.deepEqual(JSON.parse(seen.split('\r\x1b[K').at(-1)), []);
});

test('the dashboard transfers leadership and reports a lost node', { skip }, async (t) => {
  const leader = await cluster.leader();
  const [next, lost] = cluster.nodes.filter((n) => n !== leader);
  const p = await Page.open(t, `http://127.0.0.1:${next.admin}`, { token: cluster.token });
  await p.go('cluster');
  await p.isUsable('the cluster');
  await p.shot('cluster');
  await p.press(`Actions for ${next.name}`);
  await p.press('Make leader');
  await p.tab.getByRole('dialog').getByRole('button', { name: `Transfer leadership to ${next.name}` }).click();
  await p.row(`${next.name} leader`).waitFor();
  assert.equal((await cluster.leader()).name, next.name);

  await cluster.kill(lost);
  await p.go('overview');
  await p.sees(`Node ${lost.name} is unreachable.`);
  await p.isUsable('the overview of a cluster in need');
  await p.shot('overview-need');
  assert.match((await cluster.ctl('top')).out, new RegExp(`${lost.name} .*away`));
});

test('the dashboard drains a node after its name is typed', { skip }, async (t) => {
  const lost = cluster.nodes.find((n) => !n.process);
  cluster.run(lost);
  await cluster.ready();
  const p = await Page.open(t, `http://127.0.0.1:${cluster.nodes.find((n) => n !== lost).admin}`, { token: cluster.token });
  await p.go('cluster');
  await p.press(`Actions for ${lost.name}`);
  await p.press('Drain and remove');
  await p.tab.getByLabel(/to confirm/).fill(lost.name);
  await p.press(`Remove ${lost.name}`);
  await cluster.until('it has stopped', async () => lost.process === null);
  assert.equal((await lost.gone).code, 0);
});

test("without a quorum, the dashboard and top show one node's view and the unreachable nodes", { skip }, async (t) => {
  const three = await Cluster.start();
  t.after(() => three.stop());
  await three.apply({ kind: 'team', name: 'research', spec: {} },
    { kind: 'budget', name: 'grant', spec: { match: { team: 'research' }, unit: 'usd', limit: 5, window: { every: 'once' } } });
  const leader = await three.leader();
  const left = three.nodes.find((n) => n !== leader);
  await three.admin('GET', 'budgets/grant', undefined, left);
  for (const n of three.nodes) if (n !== left) await three.kill(n);
  const p = await Page.open(t, `http://127.0.0.1:${left.admin}`, { token: three.token });
  await p.sees(`Node ${leader.name} is unreachable.`);
  await p.go('budgets');
  await p.row('grant').waitFor();
  await p.sees('The cluster has no quorum.');
  for (const screen of ['traces', 'sessions', 'traces/ab', 'sessions/ab']) {
    await p.go(screen);
    assert.match(await p.tab.locator('main').textContent(), /No records from n\d, n\d\./, screen);
  }
  assert.match((await three.ctl('top')).out, new RegExp(`${leader.name} .*away`));
});
