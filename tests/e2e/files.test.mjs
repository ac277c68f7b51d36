// What operators write and what they are told: cluster files as people save them, diff, warnings, endpoints that are none.
import assert from 'node:assert';
import { execFile, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from './lib/cluster.mjs';

const clean = `# Teams of the research group
kind: provider
name: openai
spec:
  dialect: openai
  base_url: http://127.0.0.1:24999/v1
  requests_per_minute: 500
---
kind: team
name: research
spec:
  blocked: false
---
kind: route
name: smart
spec:
  targets:
    - {provider: openai, model: gpt-4o-mini, weight: 80}
    - provider: openai
      model: gpt-4o
      weight: 20
  timeouts: {connect: 3s, idle: 10m}
---
kind: budget
name: research-month
spec:
  match: {team: research, tag.app: "Zoë's bot"}
  unit: usd
  limit: 1500.50
  window: {every: month, tz: Europe/Paris, anchor: 2026-01-15}
  mode: soft
  alerts: [75, 90, 100]
`;

async function world(t) {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  const file = path.join(c.dir, 'cluster.yaml');
  const run = (command, text, ...more) => {
    fs.writeFileSync(file, text);
    return c.ctl(command, '-f', file, ...more);
  };
  return { c, file, run };
}

const swap = (from, to) => (s) => { assert.ok(s.includes(from), from); return s.replaceAll(from, to); };

// Each is the same file; what becomes of it, or the cause that is named.
const variants = {
  'a byte-order mark': [(s) => `\ufeff${s}`],
  'UTF-16': [(s) => Buffer.from(`\ufeff${s}`, 'utf16le')],
  'UTF-16 without a mark': [(s) => Buffer.from(s, 'utf16le'), /cluster\.yaml:1: column 2: a zero byte, as in UTF-16 without a byte order mark/],
  'line ends of Windows': [swap('\n', '\r\n')],
  'line ends of old Macs': [swap('\n', '\r')],
  'both line ends': [(s) => s.replace('\n', '\r\n')],
  'no last line end': [(s) => s.trimEnd()],
  'blank lines at the end': [(s) => `${s}\n\n`],
  'spaces at the end of lines': [swap('\n', '  \n')],
  'a comment after a value': [swap('kind: team', 'kind: team # ours')],
  'numbers as text': [(s) => s.replace('500\n', '"500"\n').replace('weight: 80', 'weight: "80"').replace('1500.50', '"1500.50"')],
  'booleans in capitals': [swap('false', 'FALSE')],
  'keywords in capitals': [(s) => s.replace('mode: soft', 'mode: Soft').replace('every: month', 'every: Month').replace('unit: usd', 'unit: USD')],
  'amounts with a unit': [swap('limit: 1500.50', 'limit: $1500.50')],
  'a zone in small letters': [swap('Europe/Paris', 'europe/paris')],
  'code page 1252': [(s) => Buffer.from(s, 'latin1'), /cluster\.yaml:\d+: column \d+: byte 0xeb is not UTF-8: .*save it as UTF-8/],
  'a tab': [swap('  unit: usd', '\tunit: usd'), /cluster\.yaml:\d+: column 1: the line starts with a tab/],
  'a no-break space': [swap('name: research\n', 'name:\u00a0research\n'), /a no-break space, as in text copied from a web page/],
  'a code fence': [(s) => `\`\`\`yaml\n${s}\`\`\`\n`, /cluster\.yaml:1: column 1: ``` is a Markdown code fence/],
  'a kind in capitals': [swap('kind: team', 'kind: Team')],
  'a kind as its list is called': [swap('kind: team', 'kind: teams')],
  'a window as one word': [swap('window: {every: month, tz: Europe/Paris, anchor: 2026-01-15}', 'window: {every: monthly, tz: Europe/Paris, anchor: 2026-01-15}')],
  'thousands as k': [swap('limit: 1500.50', 'limit: 1.5005k')],
  'a period after a keyword': [swap('kind: team', 'kind: team.'), /kind: unknown kind 'team\.'\. Did you mean 'team'\? Valid kinds: provider model/],
  'letters of full width': [swap('kind: team', 'kind: ｔｅａｍ'), /kind: unknown kind 'ｔｅａｍ'\. Valid kinds: provider model/],
  'a number for a name': [swap('name: smart', 'name: 123'), /cluster\.yaml:\d+: name: expected a string, not a number: write "123", in quotes/],
  'no name': [swap('name: smart', 'name:'), /cluster\.yaml:\d+: name is missing/],
  'an empty file': [() => '', /no resources/],
};

test('a cluster file is the same however it was saved, or the cause is named', { timeout: 120000 }, async (t) => {
  const { run } = await world(t);
  const first = await run('apply', clean);
  assert.equal(first.code, 0, first.err);
  for (const [what, [change, cause]] of Object.entries(variants)) {
    const r = await run('diff', change(clean), '--exit-code');
    if (cause) {
      assert.equal(r.code, 1, what);
      assert.match(r.err, cause, what);
    } else {
      assert.deepEqual([r.code, r.out], [0, '0 of 4 would change\n'], `${what}: ${r.out}${r.err}`);
    }
  }
});

test('a node reads its configuration however it was saved, or names the cause', { timeout: 60000 }, async (t) => {
  const { c } = await world(t);
  const good = fs.readFileSync(path.join(c.dir, 'n1.yaml'), 'utf8').replace('region: local', 'region: "Zoë"');
  const file = path.join(c.dir, 'saved.yaml');
  const binary = process.env.QUORATED ?? path.resolve(import.meta.dirname, '../../build/dev/bin/quorated');
  const check = (text) => {
    fs.writeFileSync(file, text);
    return spawnSync(binary, ['--config', file, '--check'], { encoding: 'utf8' });
  };
  for (const what of ['a byte-order mark', 'UTF-16', 'line ends of Windows', 'line ends of old Macs', 'no last line end', 'spaces at the end of lines']) {
    const r = check(variants[what][0](good));
    assert.equal(r.status, 0, `${what}: ${r.stderr}`);
  }
  for (const [what, text, cause] of [
    ['numbers as text', good.replace('workers: 1', 'workers: "1"'), null],
    ['a keyword in capitals', good.replace('preset: test', 'preset: TEST'), null],
    ['a word for a boolean', good.replace('bootstrap: true', 'bootstrap: Yes'), null],
    ['code page 1252', Buffer.from(good, 'latin1'), /saved\.yaml: line 2, column 12: byte 0xeb is not UTF-8/],
    ['UTF-16 without a mark', Buffer.from(good, 'utf16le'), /UTF-16 without a byte order mark/],
    ['a tab', good.replace('workers: 1', '\tworkers: 1'), /the line starts with a tab/],
    ['a fence', `\`\`\`\n${good}`, /a Markdown code fence/],
  ]) {
    const r = check(text);
    assert.equal(r.status, cause ? 1 : 0, `${what}: ${r.stderr}`);
    if (cause) assert.match(r.stderr, cause, what);
  }
});

test('wrong values are refused with their line, the cause and the way out', { timeout: 60000 }, async (t) => {
  const { run } = await world(t);
  const provider = (key) => `kind: provider\nname: p\nspec:\n  dialect: openai\n  base_url: http://127.0.0.1:24999/v1\n  api_key: ${key}\n`;
  const budget = (match, window) => `kind: budget\nname: b\nspec:\n  match: ${match}\n  unit: usd\n  limit: 5\n  window: ${window}\n`;
  for (const [text, says] of [
    [provider('{file}'), /cluster\.yaml:6: provider p: spec\.api_key\.file: has no value; expected the name of a file/],
    [provider('os.environ/OPENAI_API_KEY'), /write api_key: \{env: OPENAI_API_KEY\}/],
    [provider('${OPENAI_API_KEY}'), /write api_key: \{env: OPENAI_API_KEY\}/],
    [budget('{key: [a, b]}', '{every: day}'), /cluster\.yaml:4: budget b: spec\.match\.key: expected the name of a key.*, not a list/],
    [budget('{team: a}', '{every: month, anchor: 15}'), /cluster\.yaml:7: .*spec\.window\.anchor: expected a date such as 2026-01-15/],
    ['kind: route\nname: r\nspec:\n  targets: [{provider: sim, model: echo}]\n  fallbacks: [x]\n', /cluster\.yaml:5: .*fallbacks\.0: expected an object/],
    ['kind: team\nname: t\nteam: x\nspec: {}\n', /cluster\.yaml:3: unknown field 'team'; the top-level fields are kind, name and spec/],
    ['apiVersion: v1\nkind: team\nmetadata: {name: t}\n', /cluster\.yaml:1: unknown field 'apiVersion'.*remove it/],
  ]) {
    for (const command of ['apply', 'diff']) {
      const r = await run(command, text);
      assert.equal(r.code, 1, text);
      assert.match(r.err, says);
    }
  }
});

test('diff settles, tells no secret, and refuses what apply refuses', { timeout: 60000 }, async (t) => {
  const { c, run } = await world(t);
  const provider = (key) => `kind: provider\nname: p\nspec: {dialect: openai, base_url: "http://127.0.0.1:24999/v1", api_key: {value: ${key}}}\n`;
  let r = await run('diff', provider('sk-first-secret'), '--exit-code');
  assert.equal(r.code, 1);
  assert.match(r.out, /provider p: new\n {2}\+ api_key\.value: \(a new secret\)\n {2}\+ base_url: http:\/\/127\.0\.0\.1:24999\/v1\n/);
  assert.equal((await run('apply', provider('sk-first-secret'))).code, 0);
  const { revision } = await c.admin('GET', 'providers/p');
  r = await run('diff', provider('sk-first-secret'), '--exit-code');
  assert.deepEqual([r.code, r.out], [0, '0 of 1 would change\n']);
  assert.equal((await run('apply', provider('sk-first-secret'))).code, 0);
  assert.equal((await c.admin('GET', 'providers/p')).revision, revision, 'the same file changes nothing');
  r = await run('diff', provider('sk-second-secret'));
  assert.equal(r.code, 0, 'differences are no failure unless asked');
  assert.match(r.out, /provider p: changed\n {2}- api_key\.value: \(a secret\)\n {2}\+ api_key\.value: \(a new secret\)\n1 of 1 would change\n/);
  assert.doesNotMatch(r.out + r.err, /sk-/);
  const unknown = 'kind: key\nname: k\nspec: {team: nobody}\n---\nkind: team\nname: t\nspec: {org: nobody}\n';
  assert.equal((await run('diff', unknown.split('---\n')[1])).err, (await run('apply', unknown.split('---\n')[1])).err);
  // What get prints goes back in.
  const listed = await c.ctl('get', 'provider', '-o', 'json');
  r = await run('diff', listed.out, '--exit-code');
  assert.deepEqual([r.code, r.out], [0, '0 of 1 would change\n'], r.err);
});

test('what is taken and will not work is warned of, all at once', { timeout: 60000 }, async (t) => {
  const { c, run } = await world(t);
  const own = (more) => `kind: provider\nname: own\nspec: {dialect: openai, base_url: "http://127.0.0.1:24999/v1"}\n---\nkind: route\nname: smart\nspec: {targets: [{provider: own, model: llama}]}\n${more}`;
  let r = await run('apply', own(''));
  assert.match(r.err, /warning: route smart: own\/llama has no price and counts as 0 USD/);
  r = await run('diff', own('---\nkind: budget\nname: all\nspec: {match: {provider: own}, unit: usd, limit: 5, window: {every: day}}\n'));
  assert.match(r.err, /route smart: own\/llama cannot be used under the hard budget all: set input_usd_per_mtok, output_usd_per_mtok on the provider own, as 'provider add --price' does, or in a resource of kind model, name own\/llama\n$/);
  assert.equal(r.err.match(/warning/g).length, 1, r.err);
  const model = 'kind: model\nname: own/llama\nspec: {input_usd_per_mtok: 0, output_usd_per_mtok: 0, max_output_tokens: 1000}\n';
  r = await run('apply', own(`---\n${model}`));
  assert.deepEqual([r.code, r.err], [0, '']);
  r = await c.ctl('delete', 'model', 'own/llama');
  assert.match(r.err, /warning: route smart: own\/llama has no price/);
  r = await run('diff', 'kind: provider\nname: o\nspec: {dialect: openai, base_url: "http://127.0.0.1:24999/v1", api_key: {env: QUORATE_SECRET_ABSENT}}\n---\nkind: route\nname: r\nspec: {targets: [{provider: o, model: gpt-4o}]}\n');
  assert.match(r.err, /route r: the provider o cannot be used: its api_key is not set on this node/);

  const prompt = (name, more) => `---\nkind: prompt\nname: ${name}\nspec: {messages: [{role: user, content: hi}], ${more}}\n`;
  const judge = (model) => `---\nkind: guardrail\nname: judge\nspec: {asked: true, checks: [{type: judge, question: "Bad?", model: ${model}}]}\n`;
  await c.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await c.admin('GET', 'cluster');
    return on === known;
  });
  r = await run('apply', prompt('one', 'model: smrt, aliases: [pp-1]') + prompt('two', 'model: nobody/m, aliases: [pp-1, one]') + judge('gone'));
  assert.equal(r.code, 0, r.err);
  for (const said of ['prompt one: model smrt not found', 'prompt two: model nobody/m not found', 'prompt two: the prompt one also has the name pp-1', 'prompt two: the prompt one also has the name one', 'guardrail judge: model gone not found']) assert.ok(r.err.includes(said), r.err);
  r = await run('apply', prompt('one', 'model: smart, aliases: [pp-1]') + prompt('two', 'model: sim/echo, aliases: [pp-2]') + judge('own/llama'));
  assert.deepEqual([r.code, r.err], [0, '']);
});

const listen = (handler) => new Promise((ok) => {
  const s = http.createServer(handler).listen(0, '127.0.0.1', () => ok(s));
});

test('quoratectl knows who answers it, and takes no proxy unasked', { timeout: 60000 }, async (t) => {
  const { c } = await world(t);
  const token = ['--token-file', path.join(c.dir, 'admin.token')];
  const at = (server) => `http://127.0.0.1:${server.address().port}`;
  const ask = (endpoint, env = {}, ...more) => new Promise((ok) => {
    execFile(process.env.QUORATECTL ?? path.resolve(import.meta.dirname, '../../build/dev/bin/quoratectl'),
      ['get', 'team', '--endpoint', endpoint, ...token, ...more], { encoding: 'utf8', env: { ...process.env, ...env } },
      (e, out, err) => ok({ code: e ? e.code : 0, out, err }));
  });
  for (const [status, body] of [[200, '{}'], [200, '{"status":"ok"}'], [200, '<html>'], [404, 'not here'], [404, '{"error":{"message":"x"}}']]) {
    const other = await listen((q, r) => { r.writeHead(status); r.end(body); });
    const r = await ask(at(other));
    assert.equal(r.code, 1);
    assert.match(r.err, /http:\/\/127\.0\.0\.1:\d+ is not a Quorate node/);
    other.close();
  }
  fs.writeFileSync(path.join(c.dir, 'other.token'), 'another-token-0123456789');
  const wrong = await c.ctlOffline('get', 'team', '--endpoint', `http://127.0.0.1:${c.nodes[0].admin}`, '--token-file', path.join(c.dir, 'other.token'));
  assert.match(wrong.err, /the token in .*other\.token was rejected by http/);
  assert.match((await ask(c.gatewayUrl(c.nodes[0]))).err, /is the gateway port of a node; set --endpoint to the node's admin address/);
  let proxied = 0;
  const proxy = await listen((q, r) => { proxied++; r.end('{"items":[]}'); });
  t.after(() => proxy.close());
  const node = `http://127.0.0.1:${c.nodes[0].admin}`;
  const env = { http_proxy: at(proxy), HTTP_PROXY: at(proxy), all_proxy: at(proxy), no_proxy: '' };
  assert.equal((await ask(node, env)).code, 0);
  assert.equal(proxied, 0, 'the token stayed here');
  assert.equal((await ask(node, {}, '--proxy', at(proxy))).code, 0);
  assert.equal(proxied, 1);
});

test('whoever reads only the beginning hears no complaint', { timeout: 60000 }, async (t) => {
  const { c } = await world(t);
  await c.apply(...Array.from({ length: 3000 }, (_, i) => ({ kind: 'team', name: `team-with-a-long-name-${i}`, spec: {} })));
  const ctl = process.env.QUORATECTL ?? path.resolve(import.meta.dirname, '../../build/dev/bin/quoratectl');
  const r = spawnSync('bash', ['-c', `set -o pipefail; "${ctl}" get team | head -2`], { encoding: 'utf8', env: { ...process.env,
    QUORATE_ENDPOINT: `http://127.0.0.1:${c.nodes[0].admin}`, QUORATE_TOKEN_FILE: path.join(c.dir, 'admin.token') } });
  assert.deepEqual([r.status, r.stderr, r.stdout.split('\n').length], [0, '', 3]);
});

test('names as people have them', { timeout: 60000 }, async (t) => {
  const { c, run } = await world(t);
  const file = 'kind: team\nname: research\n---\nkind: user\nname: ann+ci@corp.example\nspec: {team: research}\n';
  await c.until('all nodes have said what they know', async () => (await run('apply', file)).code === 0);
  const key = await c.ctl('key', 'create', '--team', 'research', '--name', 'search-ci', '--user', 'ann+ci@corp.example', '-o', 'json');
  assert.equal(JSON.parse(key.out).id, 'search-ci', key.err);
  assert.match((await c.ctl('get', 'user', 'ann+ci@corp.example')).out, /team: research/);
  const completed = await c.ctlOffline('__complete', 'delete', 'bu');
  assert.equal(completed.out, 'budget\n');
});
