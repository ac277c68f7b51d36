// Tests `quoratectl provider`: adding a vendor by name or a server by URL, and diagnosing a provider.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { capped } from '../lib/capped.mjs';
import { Cluster, freePorts } from '../lib/cluster.mjs';
import { provider, world } from '../lib/provider.mjs';

const chat = { id: 'c', object: 'chat.completion', created: 1, model: 'm', choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, finish_reason: 'stop' }], usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 } };

test('quoratectl adds and tests providers', { timeout: 120000 }, async (t) => {
  const good = ({ headers }) => headers.authorization === 'Bearer sk-good' || headers['x-api-key'] === 'sk-good';
  const p = await provider(t, {
    '/open/models': () => ({ object: 'list', data: [{ id: 'm' }] }),
    '/page/': () => '<!doctype html><title>Sign in</title>',
    '/v1/models': (q) => (good(q) ? { object: 'list', data: [{ id: 'gpt-a' }, { id: 'gpt-b' }] } : { status: 401, body: { error: { message: 'Incorrect API key provided: sk-bad', code: 'invalid_api_key' } } }),
    '/v1/chat/completions': (q) => (good(q) ? chat : { status: 401, body: { error: { message: 'no' } } }),
  });
  const w = await world(t);
  await w.cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await w.cluster.admin('GET', 'cluster');
    return on === known;
  });
  const run = (...args) => w.cluster.ctl(...args);
  Object.assign(process.env, { OPENAI_API_KEY: 'sk-good', OTHER_API_KEY: 'sk-bad\n' });
  delete process.env.GROQ_API_KEY;

  await t.test('add: a key from the environment is stored encrypted and works', async () => {
    const r = await run('provider', 'add', 'openai', '--key-env', 'OPENAI_API_KEY', '--url', `${p.url}/v1`);
    assert.equal(r.code, 0, r.err);
    assert.match(r.out, /^provider openai: created, openai at http/);
    const shown = await w.cluster.admin('GET', 'providers/openai');
    assert.match(shown.spec.api_key.value ?? shown.spec.api_key, /^sealed:/);
    assert.equal(shown.spec.prices, 'openai', 'a proxy bills as its vendor');
    await w.cluster.until('it answers', async () => (await fetch(`${w.url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${w.secret}` }, body: JSON.stringify({ model: 'openai/gpt-a', messages: [{ role: 'user', content: 'hi' }] }) })).status === 200);
    assert.match((await run('provider', 'add', 'openai', '--url', p.url)).err, /already exists/);
  });
  await t.test('test: problems are diagnosed', async () => {
    const [port] = await freePorts(1);
    const outputOf = async (name, ...model) => { const r = await run('provider', 'test', name, ...model); return `${r.code} ${r.out.split('\n')[1]}`; };
    assert.match(await outputOf('openai'), /^0 .*accepts the credential, and has 2 models/);
    assert.match(await outputOf('openai', 'gpt-b'), /^0 .*has 2 models, including gpt-b/);
    assert.match(await outputOf('openai', 'gpt-c'), /^1 .*has no model gpt-c among its 2/);
    for (const args of [['two', '--key-env', 'OPENAI_API_KEY,OTHER_API_KEY', '--url', `${p.url}/v1`], ['short', '--key-env', 'OPENAI_API_KEY', '--url', `${p.url}/v2`], ['open', '--url', `${p.url}/open`], ['gone', '--url', `http://127.0.0.1:${port}/v1`],
      ['claude', '--vendor', 'anthropic', '--url', p.url, '--key-env', 'OPENAI_API_KEY']]) { const r = await run('provider', 'add', ...args); assert.equal(r.code, 0, r.err); }
    await w.cluster.until('all are known', async () => (await run('provider', 'test', 'claude')).code === 0);
    const two = await run('provider', 'test', 'two');
    assert.equal(two.code, 1);
    assert.match(two.out, /yes +it is reachable.*\n.*no +it rejects the credential \(401\)/);
    assert.doesNotMatch(two.out, /sk-/);
    assert.match(await outputOf('open'), /^0 none +yes +it is reachable and has 1 model$/);
    assert.match(await outputOf('short'), /^1 .*nothing found at .*base_url may lack a path/);
    assert.match(await outputOf('gone'), /^1 .*cannot connect to 127\.0\.0\.1/);
    assert.match((await run('provider', 'test', 'nobody')).err, /Provider nobody not found/);
  });
  await t.test('status: every credential is listed', async () => {
    const r = await run('provider', 'status', '-o', 'json');
    assert.deepEqual(JSON.parse(r.out).filter((i) => i.provider === 'two').map((i) => i.state), ['ok', 'ok']);
  });
  await t.test('test: a URL that serves a web page is reported', async () => {
    assert.equal((await run('provider', 'add', 'page', '--url', `${p.url}/page`)).code, 0);
    const r = await w.cluster.until('it is known', async () => { const x = await run('provider', 'test', 'page'); return x.out !== '' && x; });
    assert.match(`${r.code} ${r.out}`, /^1 .*it returned a web page/s);
  });
  await t.test('add: key files in Windows encodings are accepted', async () => {
    const text = '\ufeffsk-good\r\n';
    for (const [name, bytes] of Object.entries({ marked: Buffer.from(text), little: Buffer.from(text, 'utf16le'), big: Buffer.from(text, 'utf16le').swap16() })) {
      const file = path.join(w.cluster.dir, name);
      fs.writeFileSync(file, bytes);
      assert.equal((await run('provider', 'add', name, '--url', `${p.url}/v1`, '--key-file', file)).code, 0, name);
      const r = await w.cluster.until('it is known', async () => { const x = await run('provider', 'test', name); return x.out !== '' && x; });
      assert.equal(r.code, 0, r.out);
    }
  });
  await t.test('add: missing arguments are reported', async () => {
    const outputOf = async (...args) => { const r = await run('provider', 'add', ...args); assert.equal(r.code, 2); return r.err; };
    assert.match(await outputOf('nobody'), /unknown vendor 'nobody'.*pass --url/);
    assert.match(await outputOf('azure'), /pass --url https:\/\/RESOURCE\.openai\.azure\.com/);
    assert.match(await outputOf('groq'), /set GROQ_API_KEY/);
    assert.ok((await w.cluster.ctlOffline('provider', 'vendors')).out.split('\n').length > 61);
  });
});

test('a node reads files in Windows encodings', { timeout: 60000 }, async (t) => {
  const p = await provider(t, { '/chat/completions': () => chat, '/traces': () => ({}) });
  const c = await Cluster.start({ nodes: 1, more: 'secrets: {dir: .}' });
  t.after(() => c.stop());
  const [n] = c.nodes;
  const write = (name, text, encoding) => fs.writeFileSync(path.join(c.dir, name), `\ufeff${text}\r\n`, encoding);
  const files = { marked: ['sk-good', 'utf8'], wide: ['sk-good', 'utf16le'], aws: ['[default]\r\naws_access_key_id = AKIAEXAMPLE123\r\naws_secret_access_key = hush', 'utf16le'] };
  for (const [name, how] of Object.entries(files)) write(name, ...how);
  const providers = Object.keys(files).map((name) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `${p.url}/v1`, api_key: { file: name } } }));
  await c.apply({ kind: 'team', name: 'a', spec: {} }, ...providers);
  const { secret } = await c.key({ team: 'a' });
  const shown = async (name) => {
    const ask = () => fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: `${name}/m`, messages: [{ role: 'user', content: 'hi' }] }) });
    await c.until(`${name} answers`, async () => (await ask()).ok);
    return p.asked.findLast((q) => q.url.endsWith('/completions')).headers.authorization;
  };
  assert.equal(await shown('marked'), 'Bearer sk-good');
  assert.equal(await shown('wide'), 'Bearer sk-good');
  assert.match(await shown('aws'), /^AWS4-HMAC-SHA256 Credential=AKIAEXAMPLE123\//);

  await c.kill(n);
  write('admin.token', c.token, 'utf16le');
  write('master.key', '07'.repeat(32), 'utf16le');
  write('headers', 'x-unit: a', 'utf16le');
  fs.appendFileSync(path.join(c.dir, 'n1.yaml'), `traces: {export: "${p.url}/v1/traces", headers_file: headers}\n`);
  c.run(n);
  await c.ready();
  await c.admin('GET', 'providers');
  assert.equal((await c.ctl('get', 'providers')).code, 0);
});

test('a server that rejects max_tokens', { timeout: 120000 }, async (t) => {
  const strict = ({ body }) => ('max_tokens' in body ? { status: 400, body: { error: { message: 'unknown field max_tokens' } } }
    : { object: 'list', data: [], usage: { prompt_tokens: 1, total_tokens: 1 } });
  const mock = await provider(t, { '/chat': strict, '/embeddings': strict, '/models': () => ({ data: [{ id: 'm' }] }) });
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  assert.equal((await cluster.ctl('provider', 'add', 'vllm', '--url', mock.url, '--price', '1')).code, 0);

  await t.test('gets no output limit for embeddings', async () => {
    const { status, text } = await (await capped(cluster, 1)).send(['/v1/embeddings', { model: 'vllm/m', input: 'Hello' }]);
    assert.equal(status, 200, text);
  });
  await t.test('is diagnosed by provider test', async () => {
    assert.match((await cluster.ctl('provider', 'test', 'vllm')).out, /400 about max_tokens; try the other max_tokens_field/);
  });
});
