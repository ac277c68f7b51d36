// Outbound proxies, the client's address behind load balancers, IP allowlists and IPv6.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import test, { after, before } from 'node:test';
import { chat, chatProvider, listen, teamKey } from '../lib/chat.mjs';
import { binary, Cluster, freePorts } from '../lib/cluster.mjs';

const TINYPROXY = '/usr/bin/tinyproxy';
const NO_PROXIES = Object.fromEntries(['https_proxy', 'http_proxy', 'all_proxy', 'no_proxy'].flatMap((name) => [[name, ''], [name.toUpperCase(), '']]));
const basic = (text) => `Basic ${Buffer.from(text).toString('base64')}`;

// A proxy that requires `credentials`, and lists what it was asked for in `seen`.
async function startProxy(t, credentials) {
  const proxy = { credentials, seen: [] };
  const allows = (q) => {
    proxy.seen.push(`${q.method} ${q.url}`);
    return q.headers['proxy-authorization'] === basic(proxy.credentials);
  };
  const server = http.createServer((q, r) => {
    const headers = Object.fromEntries(Object.entries(q.headers).filter(([name]) => name !== 'proxy-authorization'));
    if (allows(q)) q.pipe(http.request(q.url, { method: q.method, headers }, (answer) => answer.pipe(r.writeHead(answer.statusCode, answer.headers))));
    else r.writeHead(407).end();
  }).on('connect', (q, client) => {
    client.on('error', () => client.destroy());
    if (!allows(q)) return void client.end('HTTP/1.1 407 Proxy Authentication Required\r\ncontent-length: 2\r\n\r\nno');
    const to = net.connect(Number(q.url.split(':')[1]), '127.0.0.1', () => {
      client.write('HTTP/1.1 200 Connection established\r\n\r\n');
      client.pipe(to).pipe(client);
    }).on('error', () => client.destroy());
    t.after(() => { to.destroy(); client.destroy(); });
  });
  proxy.url = `http://127.0.0.1:${await listen(t, server)}`;
  return proxy;
}

let c, n, secret, settings;
const file = (name) => path.join(c.dir, name);
const secureProvider = (t) => chatProvider(t, { key: fs.readFileSync(file('n1.key')), cert: fs.readFileSync(file('n1.pem')) });

async function restart(more, env = {}, edit = (text) => text) {
  assert.equal((await c.kill(n, 'SIGTERM')).code, 0);
  fs.writeFileSync(file('n1.yaml'), `${edit(settings)}\n${more}\n`);
  n.env = { ...NO_PROXIES, ...env };
  c.run(n);
  await c.ready();
}

before(async () => {
  c = await Cluster.start({ nodes: 1, more: 'secrets: {dir: .}', env: { ...NO_PROXIES, HTTPS_PROXY: 'http://me:password@127.0.0.1:1' } });
  [n] = c.nodes;
  settings = fs.readFileSync(file('n1.yaml'), 'utf8');
  secret = await teamKey(c);
});
after(() => c.stop());

test('a provider has a proxy of its own, and HTTPS_PROXY is reported as unused', async (t) => {
  assert.match(c.log('n1'), /the environment names a proxy, which is not used.*HTTPS_PROXY/);
  assert.doesNotMatch(c.log('n1'), /password/);
  const proxy = await startProxy(t, 'me:p@ss:%41'), secure = await secureProvider(t), plain = await chatProvider(t);
  const via = { proxy: proxy.url, proxy_credentials_file: 'proxy.txt' }, ca = file('ca.pem'), [closed] = await freePorts(1);
  fs.writeFileSync(file('proxy.txt'), `${proxy.credentials}\r\n`);
  await c.apply(secure.resource('secure', { ...via, ca }), plain.resource('plain', via), secure.resource('untrusted', via),
    secure.resource('anonymous', { proxy: proxy.url, ca }), secure.resource('closed', { proxy: `http://127.0.0.1:${closed}`, ca }));
  for (const model of ['secure/m', 'secure/m', 'plain/m']) assert.equal((await chat(n, secret, model)).status, 200);
  assert.deepEqual(proxy.seen, [`CONNECT 127.0.0.1:${secure.port}`, `POST http://127.0.0.1:${plain.port}/v1/chat/completions`]);
  assert.ok(secure.requests.every((h) => !('proxy-authorization' in h)));
  assert.match((await chat(n, secret, 'untrusted/m')).text, /upstream_tls/);
  for (const [model, why] of [['anonymous/m', /proxy: it refused CONNECT with status 407/], ['closed/m', /proxy: connect to 127/]]) {
    const r = await chat(n, secret, model);
    assert.equal(r.status, 502);
    assert.match(JSON.stringify(await c.admin('GET', `requests/${r.id}`)), why);
  }
  assert.equal(secure.requests.length, 2, 'nothing went around the proxy');
  await assert.rejects(c.apply(plain.resource('bad', { proxy: 'http://me:password@127.0.0.1:1' })), /must not contain credentials/);
  await assert.rejects(c.apply(plain.resource('bad', { proxy: 'socks5://127.0.0.1:1' })), /SOCKS proxies are not supported/);
});

test('a proxy that refuses plain HTTP is named, and the request fails over', async (t) => {
  const proxy = await startProxy(t, 'me:password'), plain = await chatProvider(t);
  await c.apply(plain.resource('refused', { proxy: proxy.url }), plain.resource('spare'),
    { kind: 'route', name: 'either', spec: { targets: [{ provider: 'refused', model: 'm' }], fallbacks: [{ provider: 'spare', model: 'm' }] } });
  assert.equal((await chat(n, secret, 'either')).status, 200);
  assert.deepEqual([proxy.seen.length > 0, plain.requests.length], [true, 1]);
  assert.match((await chat(n, secret, 'refused/m')).text, /check the proxy's credentials.*upstream_unreachable/);
});

test("the node's proxy comes from its settings or the environment", async (t) => {
  const proxy = await startProxy(t, 'me:p@ss'), secure = await secureProvider(t), exempt = await chatProvider(t), ca = file('ca.pem');
  await c.apply(secure.resource('secure', { ca }), secure.resource('direct', { ca, proxy: 'none' }), exempt.resource('exempt'));
  fs.writeFileSync(file('proxy.txt'), proxy.credentials);
  const url = proxy.url.replace('//', '//me:p%40ss@');
  for (const [more, env] of [[`proxy: {url: "${proxy.url}", credentials_file: proxy.txt, no_proxy: ["127.0.0.1:${exempt.port}"]}`, {}],
    ['proxy: {from_env: true}', { HTTPS_PROXY: url, http_proxy: url, NO_PROXY: `localhost, 127.0.0.1:${exempt.port}` }]]) {
    await restart(more, env);
    for (const model of ['direct/m', 'exempt/m', 'secure/m']) assert.equal((await chat(n, secret, model)).status, 200);
    assert.deepEqual(proxy.seen.splice(0), [`CONNECT 127.0.0.1:${secure.port}`]);
  }
});

test('Tinyproxy carries HTTPS and HTTP', { skip: fs.existsSync(TINYPROXY) ? false : 'Tinyproxy is not installed' }, async (t) => {
  const [port] = await freePorts(1), secure = await secureProvider(t), plain = await chatProvider(t);
  fs.writeFileSync(file('tinyproxy.conf'), `Listen 127.0.0.1\nPort ${port}\nTimeout 60\nBasicAuth me password\nConnectPort ${secure.port}\n`);
  fs.writeFileSync(file('tinyproxy.txt'), 'me:password');
  const server = spawn(TINYPROXY, ['-d', '-c', file('tinyproxy.conf')], { env: {}, stdio: 'ignore' });
  t.after(() => server.kill('SIGKILL'));
  await c.until('Tinyproxy listens', () => new Promise((ok, fail) => { const s = net.connect(port, '127.0.0.1', () => ok(s.destroy())).on('error', fail); }));
  const via = { proxy: `http://127.0.0.1:${port}`, proxy_credentials_file: 'tinyproxy.txt' };
  await c.apply(secure.resource('tiny-secure', { ...via, ca: file('ca.pem') }), plain.resource('tiny-plain', via));
  for (const model of ['tiny-secure/m', 'tiny-plain/m', 'tiny-plain/m']) assert.equal((await chat(n, secret, model)).status, 200, model);
  assert.match(plain.requests[0].via, /tinyproxy/);
});

test('settings that cannot work are refused', () => {
  const vault = 'secrets: {vault: {address: "http://127.0.0.1:1", prefix: secret, credential_file: admin.token';
  for (const [more, why] of [
    ['proxy: {url: "https://127.0.0.1:1"}', /proxy.url: expected an http:\/\/ proxy/],
    ['proxy: {url: "http://127.0.0.1:1", from_env: true}', /not both/],
    ['proxy: {no_proxy: [localhost]}', /need url or from_env/],
    ['proxy: {url: "http://127.0.0.1:1", no_proxy: [localhost, 127.0.0.1/8]}', /proxy.no_proxy: .* not 127.0.0.1\/8/],
    ['trusted_proxies: [127.0.0.1/8]', /trusted_proxies.0: .*no bits set after its prefix/],
    [`${vault}, auth: approle}}`, /secrets.vault.role: required/],
  ]) {
    fs.writeFileSync(file('bad.yaml'), `${settings.replace('secrets: {dir: .}', '')}\n${more}\n`);
    assert.match(spawnSync(binary, ['--config', file('bad.yaml'), '--check'], { encoding: 'utf8' }).stderr, why);
  }
});

test("records and allowlists use the client's address, which only a trusted proxy may state", async () => {
  const hasIPv6 = Object.values(os.networkInterfaces()).flat().some((i) => i.address === '::1');
  await restart('trusted_proxies: [127.0.0.2, 127.0.1.0/24]');
  const { secret: limited, id } = await c.key({ team: 'a', allowed_ips: ['127.0.0.3', '192.0.2.0/24', '2001:db8::/32'] });
  const from = (localAddress, forwarded, key = limited) => chat(n, key, 'sim/echo', { localAddress, headers: forwarded ? { 'x-forwarded-for': forwarded } : {} });
  for (const [peer, forwarded, client, status] of [
    ['127.0.0.3', null, '127.0.0.3', 200],
    ['127.0.0.4', '192.0.2.1', '127.0.0.4', 403],
    ['127.0.0.2', null, '127.0.0.2', 403],
    ['127.0.0.2', '198.51.100.1, 192.0.2.1:4711, 127.0.1.9', '192.0.2.1', 200],
    ['127.0.0.2', ['192.0.2.1', '198.51.100.1'], '198.51.100.1', 403],
    ['127.0.0.2', '2001:DB8:0::1', '2001:db8::1', 200],
    ['127.0.0.2', '192.0.2.1, nonsense', 'unknown', 403],
  ]) {
    const r = await from(peer, forwarded);
    assert.equal(r.status, status, `${peer} ${forwarded}`);
    assert.equal((await c.admin('GET', `requests/${r.id}`)).client_ip, client);
    if (status === 403) assert.match(r.text, new RegExp(`from the address ${client}\\..*ip_not_allowed`));
  }
  await from('127.0.0.2', '192.0.2.77', 'qk-wrong');
  const { items } = await c.until('the refusal is found by its address', async () => {
    const found = await c.admin('GET', 'requests?client_ip=192.0.2.77');
    return found.items.length > 0 && found;
  });
  assert.deepEqual(items.map((x) => [x.status, x.client_ip]), [[401, '192.0.2.77']]);
  await assert.rejects(c.admin('PATCH', `keys/${id}`, { allowed_ips: ['192.0.2.1/24'] }), /allowed_ips.0/);

  await restart('trusted_proxies: [127.0.0.2, "::1"]\nclient_ip_header: Forwarded\nrecords: {client_ip: false}', {}, (text) => text.replace(`127.0.0.1:${n.gateway}`, `[::]:${n.gateway}`));
  assert.equal((await from('127.0.0.3')).status, 200, '[::] accepts IPv4');
  const headers = { forwarded: 'for=198.51.100.1, for="[2001:db8::1]:4711";proto=https' };
  assert.equal((await chat(n, limited, 'sim/echo', { headers, ...hasIPv6 ? { host: '::1' } : { localAddress: '127.0.0.2' } })).status, 200);
  const refused = await from('127.0.0.2', '192.0.2.1');
  assert.equal(refused.status, 403, 'only the configured header counts');
  assert.doesNotMatch(JSON.stringify(await c.admin('GET', `requests/${refused.id}`)), /127\.0\.0\.2/);
});
