// Runs every example of the manual on top of the quick start: each page on a cluster of its own, and then all guides on one.
// None may cause a warning. --test-name-pattern=docs/guides/cache.md selects a page.
import assert from 'node:assert';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from './lib/cluster.mjs';
import { blocksOf, pagesOf, quickStartOf, scriptOf } from './lib/examples.mjs';
import { here } from './lib/here.mjs';
import { provider } from './lib/provider.mjs';
import { python } from './lib/python.mjs';
import { listsMissing, Simulator } from './lib/vendors/simulator.mjs';

const root = path.resolve(here, '../..');
const pages = ['README.md', ...pagesOf(root)];
const { file: quickStart, ...steps } = quickStartOf(root);
const binaries = [process.env.QUORATED, process.env.QUORATECTL].map((p) => (p ? path.dirname(p) : path.join(root, 'build/dev/bin')));

const sdks = { SDK_PYTHON: python('openai'), SDK_NODE: process.execPath, SDK_MODULES: here };
const skip = listsMissing || (!sdks.SDK_PYTHON && 'the OpenAI SDK for Python is missing; see the step pip-openai');

// Commands whose example is not run here must be named in the test that runs them.
function checkElsewhere(page, { line, info, text }) {
  const where = /^elsewhere=(\S+)$/.exec(info);
  assert.ok(where, `${page}:${line}: expected elsewhere=FILE, not '${info}'`);
  const source = fs.readFileSync(path.join(here, where[1]), 'utf8').replace(/[',]/g, '');
  for (const command of text.matchAll(/^quoratectl ((?:[a-z]+(?=\s|$) ?){1,2})/gm)) {
    assert.ok(source.includes(command[1].trim()), `${page}:${line}: ${where[1]} has no test of '${command[1]}'`);
  }
}

// Gives a node the credentials that the examples expect it to read, except the quick start's, which only the reader's shell has.
// A proxy keeps it from calling the hosts that they name.
async function nodeSettings(t, ...mocks) {
  const text = pages.map((page) => scriptOf(path.join(root, page))).join(''), named = (pattern) => [...text.matchAll(pattern)].map((m) => m[1]);
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-secrets-'));
  for (const name of ['vault.token', ...named(/\{file: ([\w.-]+)\}/g)]) fs.writeFileSync(path.join(dir, name), 'an-example');
  const vault = await provider(t, { '/secret/data/': () => ({ data: { data: { api_key: 'an-example' }, metadata: { version: 1 } } }) });
  const proxy = net.createServer((socket) => socket.destroy());
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => { proxy.close(); fs.rmSync(dir, { recursive: true }); });
  return {
    env: Object.fromEntries(named(/\{env: (?!OPENAI_API_KEY|ANTHROPIC_API_KEY)(\w+)\}/g).map((name) => [name, `an-example-${name}`])),
    more: `proxy: {url: "http://127.0.0.1:${proxy.address().port}", no_proxy: ${JSON.stringify([...mocks, vault.url].map((url) => new URL(url).host))}}
secrets: {dir: "${dir}", vault: {address: "${vault.url}", prefix: secret/data/quorate, auth: token, credential_file: "${dir}/vault.token"}}`,
  };
}

// Starts what the quick start assumes: a node as `quorated --dev` leaves it, a vendor, and the variables that lead to them.
async function startCluster(t) {
  const vendor = await Simulator.start(), { base_url: url, api_key: { value: credential } } = vendor.provider('openai');
  t.after(() => vendor.stop());
  vendor.respond = () => ({ text: 'Hello from the vendor.' });
  const anthropic = vendor.provider('anthropic'), slack = await provider(t, { '/services/': () => 'ok' });
  const cluster = await Cluster.start({ nodes: 1, ...await nodeSettings(t, url, slack.url) });
  t.after(() => cluster.stop());
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  await cluster.apply({ kind: 'team', name: 'demo', spec: {} });
  const [node] = cluster.nodes, { secret } = await cluster.key({ team: 'demo', can: ['delegate'] });
  const env = {
    ...sdks,
    GATEWAY: cluster.gatewayUrl(node),
    KEY: secret,
    QUORATE_GATEWAYS: cluster.gatewayUrl(node),
    QUORATE_KEY: secret,
    QUORATE_ENDPOINT: `http://127.0.0.1:${node.admin}`,
    QUORATE_TOKEN_FILE: path.join(cluster.dir, 'admin.token'),
    OPENAI_BASE_URL: url,
    ANTHROPIC_BASE_URL: anthropic.base_url.replace(/\/v1$/, ''),
    ANTHROPIC_API_KEY: anthropic.api_key.value,
    SLACK: `${slack.url}/services/T000/B000/XXXX`,
    PATH: [path.dirname(sdks.SDK_PYTHON), ...binaries, process.env.PATH].join(':'),
  };
  return { cluster, vendor, slack, run: (script, key = credential) => runScript(script, cluster.dir, { ...env, OPENAI_API_KEY: key }) };
}

// The script is a file, not standard input, so that a command which reads its input cannot swallow the rest of the page.
async function runScript(script, cwd, env) {
  const file = path.join(cwd, 'examples.sh'), log = path.join(cwd, 'examples.log');
  fs.writeFileSync(file, script.replaceAll('/mnt/nfs/quorate-backups', cwd));
  const output = fs.openSync(log, 'w');
  const shell = spawn('bash', [file], { cwd, env: { ...process.env, ...env }, stdio: ['ignore', output, output], timeout: 200000 });
  fs.closeSync(output);
  const [code, signal] = await once(shell, 'exit');
  const text = fs.readFileSync(log, 'utf8');
  assert.equal(signal ?? code, 0, text.slice(-3000));
  const warned = text.split(/(?=--- \S+\.md:)/).flatMap((part) => (part.match(/warning: .*/g) ?? []).map((line) => `${part.split('\n')[0]} ${line}`));
  assert.deepEqual(warned, [], `An example causes a warning:\n${warned.join('\n')}`);
  return text;
}

// Runs the quick start's last step. A change reaches the gateway a moment after its command, so a request is repeated
// until its response begins with the lines that the page shows.
async function runTrials({ cluster, slack, run }, key) {
  const hello = /^hello\(\) \{[^]*?^\}$/m.exec(steps.setup)[0];
  const posted = (pattern) => slack.asked.some(({ body }) => pattern.test(body.text));
  const call = () => run(`KEY=${key}\n${hello}\nhello`);
  const statuses = [];
  for (const [i, { lang, text }] of steps.trials.entries()) {
    if (lang !== 'sh') continue;
    for (const line of text.trim().split('\n')) {
      if (line !== 'hello') {
        await run(`set -o pipefail; { ${line}\n} 2>&1 | sed s/warning:/expected:/`); // These commands disturb traffic on purpose.
        continue;
      }
      const shown = steps.trials[i + 1].text.split('\n').flatMap((each) => each.split('...')).filter(Boolean), refused = shown[0].includes('429');
      await cluster.until(`the response has ${shown}`, async () => {
        const response = await call();
        return shown.every((part) => response.includes(part)) && (!refused || posted(/research-day is refusing requests/));
      });
      statuses.push(shown[0].split(' ')[1]);
    }
  }
  assert.deepEqual(statuses, ['200', '429']);
  await cluster.until('Slack has the test message', async () => posted(/test/i));
  await cluster.until('the team is served again', async () => (await call()).includes('200 OK'));
}

// The page must fail without the vendor's credential, and then work with it as it says.
async function runQuickStart(t) {
  const world = await startCluster(t), { cluster, vendor, run } = world, script = scriptOf(quickStart, steps.isSetup);
  await assert.rejects(run(script, ''), /openai|No provider/i);
  await assert.rejects(run(script, 'sk-proj-4f9d27c1b8e35a60d2c7'), /401/);
  await run('quoratectl delete provider openai', '');
  const output = await run(`${script}echo "KEY=$KEY"`);
  assert.ok(vendor.bill() > 0);
  await cluster.until("the run's team pays", async () => /sim/.test(await run('quoratectl usage --team research --by provider')));
  await runTrials(world, /^KEY=(.+)/m.exec(output)[1]);
}

test('the quick start works without accounts, with the replacements that it names', { skip, timeout: 240000 }, async (t) => {
  const { run } = await startCluster(t), text = fs.readFileSync(quickStart, 'utf8');
  const replacements = [...text.matchAll(/`(sim\/\w+)` for `(\S+)`/g)];
  assert.equal(replacements.length, 2);
  const script = scriptOf(quickStart, (b) => steps.isSetup(b) && !b.text.includes('provider discover')).replace(/^.*\$SLACK.*$/m, '');
  assert.match(await run(replacements.reduce((all, [, model, real]) => all.replaceAll(real, model), script), ''), /x-quorate-provider: sim/);
});

test('the quick start introduces at most ten concepts', () => {
  const concepts = fs.readFileSync(quickStart, 'utf8').match(/\*\*.+?\*\*/g);
  assert.ok(concepts.length <= 10, `${concepts}`);
});

// The README's reader has exported the vendor's credential before a start at the default address.
async function runReadme(t, script) {
  const { cluster, vendor, run } = await startCluster(t);
  const local = script.replaceAll('http://127.0.0.1:8080', cluster.gatewayUrl(cluster.nodes[0]));
  assert.match(await run(local.replace(/gpt-[\w.-]+/, 'sim/echo'), ''), /^Hello$/m);
  assert.match(await run(`quoratectl provider discover\n${local}`), /^Hello from the vendor\.$/m);
  assert.ok(vendor.bill() > 0);
}

// The example that adds Ollama runs elsewhere, but later ones name that provider.
const ollama = 'quoratectl provider add ollama --url "$OPENAI_BASE_URL" --price 0.1/0.4\n';
const setup = steps.setup + ollama;
const request = scriptOf(quickStart, (b) => b.text.startsWith('hello()'));

for (const page of pages) {
  test(page, { timeout: 240000 }, async (t) => {
    const file = path.join(root, page), blocks = blocksOf(file), script = scriptOf(file);
    for (const block of blocks) if (block.lang === 'sh' && block.info) checkElsewhere(page, block);
    if (script === null) return;
    if (skip) return t.skip(skip);
    if (page === 'README.md') return runReadme(t, script);
    if (file === quickStart) return runQuickStart(t);
    const { run } = await startCluster(t);
    await run(setup + script);
  });
}

test("all guides run one after another in one shell, and the quick start's request works after each", { skip, timeout: 240000 }, async (t) => {
  const index = fs.readFileSync(path.join(root, 'docs/README.md'), 'utf8'), place = (page) => index.indexOf(`(${path.relative('docs', page)})`);
  const guides = pages.filter((page) => page.startsWith('docs/guides/')).sort((a, b) => place(a) - place(b));
  const scripts = guides.map((page) => scriptOf(path.join(root, page))).filter(Boolean);
  const { cluster, run } = await startCluster(t);
  const keep = 'readonly KEY GATEWAY OPENAI_API_KEY\n', last = scriptOf(quickStart, (b) => b.info === 'run');
  const output = await run(setup + keep + scripts.map((script) => script + request).join('') + last);
  assert.deepEqual(output.match(/this removes .*/g), null);
  const responses = output.split('--- quick-start.md').filter((part) => part.includes('Hello from the vendor.'));
  assert.ok(responses.length >= scripts.length + 2, `${responses.length} responses after ${scripts.length} guides`);
  assert.equal((await cluster.admin('GET', 'budgets/research-day')).spec.clamp, true);
});
