// Tests the configurations that keep a user on one node, from docs/guides/cluster.md and the playbooks, in real load balancers.
// The nodes are mocks that respond with their number.
import assert from 'node:assert';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { blocksOf } from '../lib/examples.mjs';
import { here } from '../lib/here.mjs';
import { freePorts } from '../lib/ports.mjs';

async function until(what, holds) {
  for (const end = Date.now() + 60000; !await holds(); await sleep(20)) assert.ok(Date.now() < end, `not within a minute: ${what}`);
}
import { python } from '../lib/python.mjs';

const root = path.resolve(here, '../..'), page = path.join(root, 'docs/guides/cluster.md');
const [BASE, BY_HEADER, BY_BODY] = blocksOf(page).filter((b) => b.lang === 'haproxy').map((b) => b.text);
const USERS = Array.from({ length: 30 }, (_, i) => `Doe, user-${i}@example.com`);
const inHeader = (name) => (user) => ({ headers: { [name]: user } });

// Renders the template for three local nodes, with the role's defaults.
const RENDER = `import jinja2, json, sys, yaml
env = jinja2.Environment(loader=jinja2.FileSystemLoader(sys.argv[1]), trim_blocks=True, undefined=jinja2.StrictUndefined)
env.filters["dict2items"] = lambda d: [{"key": k, "value": v} for k, v in d.items()]
print(env.get_template("templates/haproxy.cfg.j2").render(yaml.safe_load(open(sys.argv[1] + "/defaults/main.yml")) | json.loads(sys.argv[2])))`;

// The mocks use no TLS, and the test has no system user, log or socket.
function playbookConfig() {
  const nodes = Object.fromEntries([1, 2, 3].map((i) => [`gw${i}`, { name: `gw${i}`, gateway: `gw${i}.example:8080`, region: 'eu' }]));
  const variables = { quorate_nodes: nodes, quorate_region: 'eu', quorate_remove: '', quorate_balancer_bind: ':80' };
  return execFileSync(python('ansible') ?? 'python3', ['-c', RENDER, path.join(root, 'ansible/roles/quorate'), JSON.stringify(variables)], { encoding: 'utf8' })
    .replace(/^ +(log|user|group|stats) .*\n/gm, '').replace(/ ssl .*| verifyhost \w+/g, '');
}

function nginxConfig(dir) {
  const hash = /`(hash \$[^`]+)`/.exec(fs.readFileSync(page, 'utf8'))[1];
  const temp = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((x) => `${x}_temp_path ${dir}/${x};`).join(' ');
  return `daemon off; master_process off; pid ${dir}/pid; error_log stderr crit; events {}
http { access_log off; ${temp} ${blocksOf(page).find((b) => b.lang === 'nginx').text.replace('upstream quorate {', (line) => line + hash)} }`;
}

async function start(t, program, config) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-affinity-')), file = path.join(dir, 'config'), [port] = await freePorts(1);
  const nodes = [0, 1, 2].map((number) => {
    const node = http.createServer((req, res) => req.resume().on('end', () => {
      if (req.url === '/stream') res.write(String(number));
      else res.writeHead(node.isDown ? 503 : 200).end(String(number));
    }));
    return node.listen(0, '127.0.0.1');
  });
  await Promise.all(nodes.map((node) => once(node, 'listening')));
  fs.writeFileSync(file, config(dir).replace(/gw(\d)\.example:8080/g, (_, i) => `127.0.0.1:${nodes[i - 1].address().port}`)
    .replace(/(bind|listen) :?80\b/, `$1 127.0.0.1:${port}`));
  const p = spawn(program, program === 'nginx' ? ['-p', dir, '-e', 'stderr', '-c', file] : ['-db', '-q', '-f', file],
    { stdio: ['ignore', 'inherit', 'inherit'], env: { PATH: `${process.env.PATH}:/usr/sbin` } });
  const gone = once(p, 'exit');
  t.after(async () => {
    p.kill('SIGKILL');
    await gone;
    for (const node of nodes) node.close().closeAllConnections();
    fs.rmSync(dir, { recursive: true });
  });
  // Resolves to the node's number, as soon as the response begins.
  const send = ({ headers, body = '{}', url = '/v1/chat/completions' } = {}) => new Promise((ok, fail) => {
    http.request({ host: '127.0.0.1', port, path: url, method: 'POST', headers, agent: false },
      (res) => res.on('error', () => {}).once('data', (text) => ok(Number(text)))).on('error', fail).end(body);
  });
  await until(`${program} responds`, () => {
    assert.equal(p.exitCode, null, `${program} refuses the configuration`);
    return send().then(() => true, () => false);
  });
  return { nodes, send };
}

async function nodesOf(send, request) {
  const found = [];
  for (const user of USERS) found.push(await send(request(user)));
  return found;
}

// Returns the node of each user.
async function assertAffinity(send, request) {
  const homes = await nodesOf(send, request), anonymous = () => ({ headers: { authorization: 'Bearer shared' } });
  await send(); // Round robin would now give every user another node.
  assert.deepEqual(await nodesOf(send, request), homes);
  assert.ok(new Set(homes).size > 1);
  assert.deepEqual(new Set(await nodesOf(send, anonymous)), new Set([0, 1, 2]));
  return homes;
}

// Checks are frequent, but a mock that is slow to answer one stays in use. With one thread, a request stops counting as a node's
// load before the next is balanced.
const withQuickChecks = (config) => `global\n    nbthread 1\n${config.replace(/ inter 1s| check$/gm, ' check inter 200ms')
  .replace(/^ +timeout check .*\n/m, '').replace(/^defaults\n/m, '$&    timeout check 1m\n')}`;

for (const [name, config] of [['the guide', () => BASE + BY_HEADER], ['the playbooks', playbookConfig]]) {
  test(`HAProxy of ${name} keeps a user on one node, until that is lost or overloaded`, { timeout: 120000 }, async (t) => {
    const { nodes, send } = await start(t, 'haproxy', () => withQuickChecks(config()));
    const request = inHeader('x-quorate-user'), homes = await assertAffinity(send, request);
    assert.deepEqual(await nodesOf(send, (user) => request(user.toUpperCase())), homes);
    if (config === playbookConfig) {
      assert.deepEqual(await nodesOf(send, inHeader('x-litellm-end-user-id')), homes);
      assert.deepEqual(await nodesOf(send, (user) => ({ headers: { 'x-quorate-user': user, 'x-openwebui-user-id': 'other' } })), homes);
    }

    nodes[homes[0]].isDown = true;
    await until('the user moves', async () => await send(request(USERS[0])) !== homes[0]);
    for (const [i, node] of (await nodesOf(send, request)).entries()) assert.equal(node === homes[i], homes[i] !== homes[0]);
    nodes[homes[0]].isDown = false;
    await until('the user returns', async () => await send(request(USERS[0])) === homes[0]);

    assert.ok(new Set(await nodesOf(send, () => ({ ...request('one for all'), url: '/stream' }))).size > 1);
  });
}

test('HAProxy of the guide finds the user at the start of a body of any size', { timeout: 120000 }, async (t) => {
  const { send } = await start(t, 'haproxy', () => BASE + BY_HEADER.replace(/.*\n/, () => BY_BODY));
  const homes = await assertAffinity(send, (user) => ({ body: JSON.stringify({ messages: [{ content: 'x'.repeat(14000) }], user }) }));
  const messages = [{ content: 'x'.repeat(100000) }];
  assert.deepEqual(await nodesOf(send, (user) => ({ body: JSON.stringify({ user, messages }) })), homes);
  assert.deepEqual(new Set(await nodesOf(send, () => ({ body: JSON.stringify({ messages, user: 'late' }) }))), new Set([0, 1, 2]));
});

test('nginx of the guide keeps a user on one node', { timeout: 120000 }, async (t) => {
  await assertAffinity((await start(t, 'nginx', nginxConfig)).send, inHeader('x-quorate-user'));
});
