// Providers that refuse, lie, break off or talk of the credential they were given: what the client sees, what is charged, and what is not shown to anybody.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { BadProvider } from './lib/badprovider.mjs';
import { Cluster } from './lib/cluster.mjs';
import { filesUnder } from './lib/node-files.mjs';

const SECRET = 'sk-provider-0123456789abcdef';

async function world(t) {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const bad = await BadProvider.start();
  t.after(() => bad.stop());
  const provider = (name, spec) => ({ kind: 'provider', name, spec: { dialect: 'openai', api_key: { value: SECRET }, ...spec } });
  await cluster.apply(
    { kind: 'team', name: 'a', spec: {} },
    provider('bad', { base_url: bad.url, reasoning_bounded: true }),
    provider('gone', { base_url: 'http://127.0.0.1:9/v1' }), provider('plain', { base_url: bad.url.replace('http', 'https') }),
    // A label of 64 characters fits into no DNS query, so the machine's resolver is not asked.
    provider('nameless', { base_url: `https://${'a'.repeat(64)}` }), provider('no-ca', { base_url: bad.url.replace('http', 'https'), ca: '/nowhere.pem' }),
    provider('no-key', { base_url: bad.url, api_key: { env: 'QUORATE_SECRET_NOT_SET' } }), provider('no-file', { base_url: bad.url, api_key: { file: '/etc/passwd' } }),
    { kind: 'route', name: 'second', spec: { strategy: 'priority', targets: [{ provider: 'no-key', model: 'ok' }, { provider: 'bad', model: 'ok' }] } },
    ...BadProvider.ways.map((w) => ({ kind: 'model', name: `bad/${w}`, spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 10, max_output_tokens: 50 } })),
    { kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 1, window: { every: 'once' }, mode: 'hard' } });
  const { secret } = await cluster.key({ team: 'a' });
  await cluster.apply({ kind: 'team', name: 'free', spec: {} });
  const free = (await cluster.key({ team: 'free' })).secret;
  const url = cluster.gatewayUrl(cluster.nodes[0]);
  await cluster.until('the keys are known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${free}` } })).status === 200);
  const shown = [];
  const ask = async (model, { stream = false, key = secret, headers = {} } = {}) => {
    const r = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${key}`, ...headers },
      body: JSON.stringify({ model, stream, max_tokens: 20, messages: [{ role: 'user', content: 'hi' }] }) });
    let text = '', broken = false;
    try {
      for await (const part of r.body) text += Buffer.from(part).toString();
    } catch {
      broken = true;
    }
    shown.push(JSON.stringify([...r.headers]) + text);
    return { status: r.status, headers: r.headers, text, broken, json: () => JSON.parse(text) };
  };
  return { cluster, bad, ask, free, shown };
}

test('every fault of a provider has its code, and none shows the credential', { timeout: 120000 }, async (t) => {
  const { cluster, bad, ask, free, shown } = await world(t);
  const expected = {
    'echo-401': [502, 'upstream_auth'], 'echo-403': [502, 'upstream_auth'], 'echo-400': [502, 'no_healthy_upstream'], 'echo-500': [502, 'no_healthy_upstream'],
    'html-200': [502, 'upstream_bad_response'], 'html-500': [502, 'no_healthy_upstream'], 'html-as-json': [502, 'upstream_bad_response'], 'html-as-json-400': [502, 'no_healthy_upstream'],
    'truncated-json': [502, 'upstream_bad_response'], 'short-json': [502, 'upstream_bad_response'], 'truncated-400': [502, 'no_healthy_upstream'], 'large-400': [502, 'no_healthy_upstream'],
    redirect: [502, 'upstream_bad_response'], empty: [502, 'upstream_bad_response'], 'no-content': [502, 'upstream_bad_response'], gzip: [502, 'upstream_bad_response'],
    limited: [429, 'upstream_rate_limited'], 'no-credit': [502, 'upstream_quota'], garbage: [502, 'upstream_bad_response'], resets: [502, 'upstream_unreachable'],
    smuggles: [502, 'upstream_bad_response'], 'huge-head': [502, 'upstream_bad_response'],
  };
  for (const [way, want] of Object.entries(expected)) {
    for (const stream of [false, true]) {
      if (stream && /short-json|limited/.test(way)) continue; // Who asked for a pause has it.
      const r = await ask(`bad/${way}`, { stream });
      assert.deepEqual([r.status, r.json().error.code], want, `${way}: ${r.text}`);
      assert.match(r.json().error.message, /^The provider bad failed: .*\.$/);
      assert.equal(r.headers.get('x-quorate-provider'), 'bad');
      assert.equal(r.headers.get('retry-after'), way === 'limited' ? '7' : null);
    }
  }
  assert.equal((await ask('bad/echo-header')).status, 400); // The error goes through, the header does not.
  for (const [model, code] of [['gone/x', 'upstream_unreachable'], ['nameless/x', 'upstream_unreachable'], ['plain/x', 'upstream_tls'], ['no-ca/x', 'upstream_tls'], ['no-key/x', 'upstream_auth'], ['no-file/x', 'upstream_auth']]) {
    assert.equal((await ask(model, { key: free })).json().error.code, code, model);
  }
  assert.equal((await ask('second', { key: free })).status, 200); // What cannot be asked is passed over.

  for (const way of ['truncated', 'ends-early', 'error-later']) {
    const r = await ask(`bad/${way}`, { stream: true });
    assert.ok(r.status === 200 && r.broken, way);
    assert.match(r.text, /"half"[^]*"error"/);
    assert.doesNotMatch(r.text, /\[DONE\]/);
  }
  assert.equal((await ask('bad/error-first', { stream: true })).json().error.code, 'no_healthy_upstream');
  assert.equal((await ask('bad/silent', { headers: { 'x-quorate-timeout-ms': '300' } })).json().error.code, 'deadline_exceeded');
  let hung = { status: 504 };
  for (let ms = 300; hung.status === 504 && ms < 30000; ms *= 4) { // The stream must begin before its deadline.
    hung = await ask('bad/hangs', { stream: true, headers: { 'x-quorate-timeout-ms': `${ms}` } });
  }
  assert.match(hung.text, /"half"[^]*"code":"deadline_exceeded"/);

  const ok = await ask('bad/ok');
  assert.deepEqual(['set-cookie', 'x-ratelimit-limit-requests', 'server'].map((h) => ok.headers.get(h)), [null, null, null]);
  assert.equal(ok.headers.get('x-quorate-upstream-request-id'), 'theirs');
  assert.ok(bad.seen.every((s) => s.headers.authorization === `Bearer ${SECRET}`));

  shown.push(fs.readFileSync(path.join(cluster.dir, 'n1.log'), 'utf8'), await (await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/metrics`)).text(),
    JSON.stringify(await cluster.admin('GET', 'providers')));
  const data = filesUnder(path.join(cluster.dir, 'n1-data'));
  for (const { text } of data) shown.push(text);
  assert.ok(data.length > 5);
  assert.deepEqual(shown.filter((s) => s.includes(SECRET)).map((s) => s.slice(0, 300)), []);
});

test('what is not reported is estimated, and the usage agrees with the budget', { timeout: 120000 }, async (t) => {
  const { cluster, ask } = await world(t);
  const cost = async (way, stream) => Number((await ask(`bad/${way}`, { stream })).headers.get('x-quorate-cost-usd'));
  assert.equal(await cost('ok', false), (3 * 1 + 2 * 10) / 1e6);
  for (const way of ['no-usage', 'odd-usage', 'truncated-json']) {
    const usd = await cost(way, false);
    assert.ok(usd > 0 && usd < 200 / 1e6, `${way}: ${usd}`); // The bound has twenty tokens of output.
  }
  for (const way of ['echo-401', 'html-200']) assert.equal(await cost(way, false), 0, way);
  await ask('bad/no-usage', { stream: true });
  const rows = await cluster.until('it is in the usage', async () => {
    const { rows: all } = await cluster.admin('GET', 'usage?by=model');
    return all.find((r) => r.model === 'no-usage')?.requests === 2 ? all : null;
  });
  const { output_tokens: tokens } = rows.find((r) => r.model === 'no-usage');
  assert.ok(tokens >= 2 && tokens < 10, `${tokens}`);
  const spent = rows.reduce((sum, r) => sum + Math.round(Number(r.cost_usd) * 1e12), 0);
  await cluster.until('the budget says the same', async () => {
    const status = await cluster.admin('GET', 'budgets/a/status');
    return Math.round((status.spent - status.doubt) * 1e12) === spent && status.spent >= 4 * 200 / 1e6;
  });
});
