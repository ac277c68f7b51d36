// quoratectl's help needs no cluster, mistakes get a suggestion, and the examples in the help work.
import assert from 'node:assert';
import { execFile, spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';
import { provider } from '../lib/provider.mjs';

const root = path.resolve(here, '../..');
const ctl = process.env.QUORATECTL ?? path.join(root, 'build/dev/bin/quoratectl');
const daemon = process.env.QUORATED ?? path.join(root, 'build/dev/bin/quorated');
// A unit test keeps this page equal to the command table.
const manual = fs.readFileSync(path.join(root, 'docs/reference/cli.md'), 'utf8');
const commands = [...manual.matchAll(/^### (.*)$/gm)].map((m) => m[1]);
const examples = [...manual.matchAll(/^\$ quoratectl (.*)$/gm)].map((m) => m[1]);

const exec = (file, args, options) => new Promise((ok) => {
  execFile(file, args, { encoding: 'utf8', env: {}, ...options }, (e, out, err) => ok({ code: e ? e.code : 0, out, err }));
});
const offline = (line) => exec(ctl, line.split(' ').filter(Boolean));

test('every command has help on stdout, without a cluster', async () => {
  assert.ok(commands.length > 50);
  for (const command of commands) {
    const r = await offline(`${command} --help`);
    assert.deepEqual([r.code, r.err], [0, ''], command);
    assert.match(r.out, new RegExp(`\\nUsage:\\n {2}quoratectl ${command} [^]*\\nExamples:\\n {2}# .*\\n {2}quoratectl ${command}`));
  }
  for (const topic of ['', 'key', 'key create', 'audit', 'audit verify']) {
    const expected = await offline(`${topic} --help`);
    assert.deepEqual([expected.code, expected.err], [0, ''], topic);
    for (const line of [`help ${topic}`, `${topic} -h`]) assert.deepEqual(await offline(line), expected, line);
  }
  assert.match((await offline('--help')).out, /\nBudgets and rate limits:\n {2}budget status +Show /);
  assert.match((await offline('key --help')).out, /\nSubcommands:\n {2}key create .*\n {2}key list /);
  assert.match((await offline('audit --help')).out, /\nSubcommands:\n {2}audit verify /);
});

test('a mistake exits with 2 and gets a suggestion on stderr', async () => {
  for (const [line, expected] of [
    ['aply -f x', /unknown command 'aply'\. Did you mean 'apply'\?/],
    ['logz --status error', /unknown command 'logz'/],
    ['buget stauts', /Did you mean 'budget status'\?/],
    ['route craete a', /Did you mean 'route create'\?/],
    ['team delte a', /unknown subcommand 'delte' for 'team'\. Did you mean 'team delete'\?/],
    ['key rotat a', /unknown subcommand 'rotat' for 'key'\. Did you mean 'key rotate'\?/],
    ['audit verfy', /Did you mean 'audit verify'\?/],
    ['key', /'key' needs a subcommand\.\n\nSubcommands:\n {2}key create/],
    ['get bugdets', /unknown resource kind 'bugdets'\. Did you mean 'budgets'\?/],
    ['explain budgt.window', /Did you mean 'budget'\?/],
    ['key create --taem=a', /unknown flag '--taem'\. Did you mean '--team'\?\nRun 'quoratectl key create --help'/],
    ['connect codex --models m', /does not accept --models\. Did you mean '--model'\?/],
    ['limit create a --concurency 5', /Did you mean '--concurrency'\?\nRun 'quoratectl create limit --help'/],
    ['--verison', /Did you mean '--version'\?/],
    ['key rotate', /'key rotate' is missing an argument\.\nUsage: quoratectl key rotate NAME/],
    ['xylophone', /unknown command 'xylophone'\.\nRun 'quoratectl --help'/],
    ['', /^quoratectl manages[^]*\nCommon commands:\n( {2}\S.*\n){12}\nRun 'quoratectl --help' for all/],
  ]) {
    const r = await offline(line);
    assert.deepEqual([r.code, r.out], [2, ''], line);
    assert.match(r.err, expected);
  }
});

test('both binaries report the version that the deployment examples use', async () => {
  const [, version] = /QUORATE_VERSION "(.*)"/.exec(fs.readFileSync(path.join(root, 'base/version/version.h'), 'utf8'));
  assert.equal((await offline('version')).out, `quoratectl ${version}\n`);
  assert.equal((await exec(daemon, ['--version'])).out, `quorated ${version}\n`);
  assert.equal(/image: quorate:(\S+)/.exec(fs.readFileSync(path.join(root, 'packaging/kubernetes/quorate.yaml'), 'utf8'))[1], version);
});

// These examples need more nodes, another product's server or a real provider. Other tests run their commands.
const needsMore = [/^webhook test /, /^experiment (show|stop|delete) /, /^(login (--url|revoke) |logout$|token print$)/, /^cluster (promote|demote|remove|replace|settle) /, /^import (langfuse|helicone) /, /^provider (add openai|discover)$/, /^mcp (test|tools|approve|login) /, /^run /, /^models$/, /^reconcile /, /^prices (approve|reject) /, /^budget (resolve|ask|approve|decline) /];
// These need a stopped node, so they run last.
const needsStop = /^(snapshot restore|cluster recover) /;

const resources = [
  { kind: 'team', name: 'support', spec: { record_content: true } },
  { kind: 'route', name: 'smart', spec: { targets: [{ provider: 'sim', model: 'echo' }], cache: { ttl: '1h' } } },
  { kind: 'budget', name: 'support-month', spec: { match: { team: 'support' }, unit: 'usd', limit: 500, window: { every: 'month' }, alerts: [1] } },
  { kind: 'budget', name: 'wallet', spec: { match: { 'tag.plan': 'prepaid' }, each: 'user', prepaid: true } },
  { kind: 'limit', name: 'support-rate', spec: { match: { team: 'support' }, requests_per_minute: 6000 } },
  { kind: 'limit', name: 'trial-rate', spec: { match: { user: 'trial' }, requests_per_minute: 10 } },
  { kind: 'guardrail', name: 'pii', spec: { asked: true, checks: [{ type: 'pii', action: 'redact' }] } },
  { kind: 'dataset', name: 'tickets', spec: { team: 'support', title: 'tickets' } },
];
const prompt = (content) => ({ kind: 'prompt', name: 'reply', spec: { model: 'sim/echo', params: { max_tokens: 20 }, messages: [{ role: 'user', content }] } });

// Creates the resources, files and shell variables that the examples refer to.
async function prepare(c) {
  await c.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await c.admin('GET', 'cluster');
    return on === known;
  });
  await c.apply(...resources, prompt('Reply.'));
  await c.apply(prompt('Reply briefly.'));
  const { secret } = await c.key({ team: 'support', name: 'support-app' });
  const id = await c.until('a request succeeds', async () => {
    const r = await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
      body: JSON.stringify({ model: 'sim/echo', max_tokens: 20, messages: [{ role: 'user', content: 'Hello' }] }) });
    return r.status === 200 && r.headers.get('x-request-id');
  });
  await c.until('it is recorded', async () => (await c.admin('GET', 'requests?status=200')).items.length > 0);
  const write = (name, value) => fs.writeFileSync(path.join(c.dir, name), JSON.stringify(value));
  write('cluster.yaml', { kind: 'org', name: 'acme', spec: {} });
  write('model_prices_and_context_window.json', { m: { litellm_provider: 'openai', input_cost_per_token: 0.000001, output_cost_per_token: 0.000002 } });
  fs.writeFileSync(path.join(c.dir, 'tickets.csv'), 'Subject,Body,Reply,input\nLogin,I cannot log in.,Reset your password.,Help\n');
  fs.writeFileSync(path.join(c.dir, 'entries.csv'), 'type,budget,customer,amount,id\ntop_up,wallet,ada,50,payment-1042\n');
  for (const f of ['config.yaml', 'dump.sql']) fs.copyFileSync(path.join(root, 'tests/fixtures/litellm', f), path.join(c.dir, f));
  fs.copyFileSync(path.join(c.dir, 'n1.yaml'), path.join(c.dir, 'quorated.yaml'));
  return {
    PATH: `${path.dirname(ctl)}:${path.dirname(daemon)}:${process.env.PATH}`,
    QUORATE_ENDPOINT: `http://127.0.0.1:${c.nodes[0].admin}`,
    QUORATE_TOKEN_FILE: path.join(c.dir, 'admin.token'),
    QUORATE_GATEWAYS: c.gatewayUrl(c.nodes[0]),
    HOME: c.dir,
    EDITOR: 'sed -i s/1h/2h/',
    REQUEST_ID: id,
    TARGET_CLUSTER_KEY: (await c.admin('GET', 'cluster')).public_key,
    LAST_AUDIT_RECORD: /^last: (.*)$/m.exec((await c.ctl('audit', 'verify')).out)[1],
    secret,
  };
}

// Runs a command that never ends by itself until it prints something. @poke causes something to print.
async function follow(c, line, options, poke) {
  const child = spawn('bash', ['-c', `exec quoratectl ${line}`], options);
  const closed = new Promise((ok) => child.once('close', ok));
  const r = { out: '', err: '' };
  child.stdout.on('data', (d) => { r.out += d; });
  child.stderr.on('data', (d) => { r.err += d; });
  try {
    await c.until(`'${line}' prints`, async () => r.out !== '' || child.exitCode !== null || poke().then(() => false));
    return { ...r, code: child.exitCode ?? 0 };
  } finally {
    child.kill();
    await closed;
  }
}

test('the examples work against a cluster', { timeout: 480000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  const local = await provider(t, { '/models': () => ({ object: 'list', data: [{ id: 'llama-3' }] }) });
  const { secret, ...env } = await prepare(c);
  const options = { cwd: c.dir, env };
  const [, trace] = examples.find((e) => e.startsWith('trace ')).split(' ');
  const poke = () => fetch(`${c.gatewayUrl(c.nodes[0])}/v1/chat/completions`, { method: 'POST',
    headers: { authorization: `Bearer ${secret}`, traceparent: `00-${trace}-00f067aa0ba902b7-01` },
    body: JSON.stringify({ model: 'sim/echo', max_tokens: 20, messages: [{ role: 'user', content: 'Hello' }] }) });
  const run = (line, code = 0) => t.test(line, async () => {
    const r = /--(watch|follow)/.test(line) ? await follow(c, line, options, poke)
      : await exec('bash', ['-c', `quoratectl ${line.replace('http://127.0.0.1:8000', local.url)}`], options);
    assert.equal(r.code, code, r.err + r.out);
  });

  await c.until('the trace of the examples exists', async () => (await (await poke()).text()) && c.admin('GET', `traces/${trace}`));
  for (const pattern of needsMore) assert.ok(examples.some((e) => pattern.test(e)), `${pattern} matches no example`);
  for (const line of examples) {
    if (!needsStop.test(line) && !needsMore.some((pattern) => pattern.test(line))) await run(line);
  }
  await c.kill(c.nodes[0], 'SIGTERM');
  for (const line of examples.filter((e) => e.startsWith('cluster recover'))) await run(line, line.includes('--i-know') ? 0 : 1);
  fs.rmSync(path.join(c.dir, 'n1-data'), { recursive: true });
  for (const line of examples.filter((e) => e.startsWith('snapshot restore'))) await run(line);
});
