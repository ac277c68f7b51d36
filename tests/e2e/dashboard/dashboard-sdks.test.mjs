// Opens the links that Langfuse's and Phoenix's own SDKs print, as a developer, and reads what those SDKs wrote.
import assert from 'node:assert';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test, { after, before } from 'node:test';
import { promisify } from 'node:util';
import { Cluster } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { python } from '../lib/python.mjs';
import { keyIsKnown, teamsWithKeys } from '../lib/records.mjs';

const scripts = path.join(here, 'lib/sdk-experiments'), packages = path.join(process.env.QUORATE_ROOT, 'build/npm-langfuse');
const needs = (step, isInstalled) => ({ skip: (!BROWSER && 'no browser is installed') || (!isInstalled && `the step ${step} has not run`) });
const withLangfuse = needs('pip-langfuse', python('langfuse'));
const cleanups = [];
let c, p, env, langfuseRun;

const run = async (program, script, ...args) => (await promisify(execFile)(program, [path.join(scripts, script), ...args], { env })).stdout;
const langfuseLinks = () => (langfuseRun ??= run(python('langfuse'), 'with_langfuse.py').then(JSON.parse));
const check = (name) => p.isUsable(name).then(() => p.shot(name));
const heading = (name) => p.tab.getByRole('heading', { level: 1, name, exact: true }).waitFor();
const tab = (name) => p.tab.getByRole('tab', { name, exact: true }).click();
const choice = (name) => p.tab.getByRole('checkbox', { name: `Compare ${name}` });
const results = (input) => p.tab.getByRole('table', { name: 'Items' }).getByRole('row').filter({ has: p.tab.getByRole('rowheader', { name: input }) });
const shows = (where, pattern) => where.filter({ hasText: pattern }).waitFor();
const summary = (name) => p.tab.getByRole('row').filter({ has: choice(name) });

async function open(link, title) {
  await p.tab.goto(link);
  await heading(title);
  await p.settled();
}

// Returns what the gateway charged for the tasks' calls, which name their dataset, and the cost of each experiment.
function costs(dataset, calls) {
  return c.until('the calls are recorded', async () => {
    const filter = `metadata.dataset="${dataset}"`;
    const [all] = (await c.admin('POST', 'query', { from: 'requests', filter, measures: ['count', 'sum(cost)'] })).groups;
    const { items } = await c.admin('GET', `datasets/${encodeURIComponent(dataset)}/experiments`);
    return all.count === calls && { charged: Number(all['sum(cost)']), shown: Object.fromEntries(items.map((e) => [e.name, Number(e.cost_usd)])) };
  });
}

before(async () => {
  if (!BROWSER) return;
  c = await Cluster.start();
  await teamsWithKeys(c, { research: { record_content: true } });
  await c.apply({ kind: 'model', name: 'sim/echo', spec: { input_usd_per_mtok: 1000, output_usd_per_mtok: 1000 } });
  const { secret } = await c.key({ team: 'research', can: ['read', 'prompts'] });
  await keyIsKnown(c, secret);
  const gateway = c.gatewayUrl(c.nodes[0]);
  env = { LANGFUSE_BASE_URL: gateway, LANGFUSE_PUBLIC_KEY: 'pk-unused', LANGFUSE_SECRET_KEY: secret,
    PHOENIX_COLLECTOR_ENDPOINT: gateway, PHOENIX_API_KEY: secret, PYTHONDONTWRITEBYTECODE: '1' };
  p = await Page.open({ after: (cleanup) => cleanups.push(cleanup) }, `http://127.0.0.1:${c.nodes[0].admin}`, { token: await c.developer('research') });
});
after(async () => {
  for (const cleanup of cleanups) await cleanup();
  await c?.stop();
});

test("a developer compares two experiments that Langfuse's Python SDK ran", withLangfuse, async () => {
  const links = await langfuseLinks();
  const { charged, shown } = await costs('golden', 3);
  assert.ok(charged > 0);
  assert.deepEqual(shown, { 'guess': 0, 'look up': charged }, 'an experiment costs what its task does, without its evaluators');

  await open(links.guess, 'golden');
  assert.deepEqual([await choice('guess').isChecked(), await choice('look up').isChecked()], [true, false]);
  await shows(summary('guess'), /0\.33.*2\.00.*3 of 3 1 failed/);
  await shows(summary('look up'), /1\.00.*3\.00.*faq\/answer@1 on sim\/echo.*3 of 3/);
  await choice('look up').check();
  await shows(results('Peru'), /Lima.*Paris.*correct: 0.*Lima.*correct: 1 \(\+1\)/s);
  await shows(results('Kenya'), /Never heard of it\..*Nairobi/s);
  await check('sdk-langfuse-comparison');
  await results('Peru').getByRole('link').click();
  await p.sees('Got Paris.');
  await check('sdk-langfuse-item');
  await p.tab.getByRole('link', { name: 'Trace', exact: true }).first().click();
  await heading('experiment-item-run');
});

test("the link of an experiment on an application's own data opens its results", withLangfuse, async () => {
  await open((await langfuseLinks()).own, 'Experiments without a dataset');
  await shows(summary('own data'), /1 of 1/);
  await shows(results('Chile'), /Santiago.*Valparaiso/s);
  await check('sdk-own-data');
});

test('comments from the SDK appear on their trace, span and session, where a developer adds more', withLangfuse, async () => {
  await open((await langfuseLinks()).trace, 'chat');
  await tab('Comments (1)');
  await p.sees('About this trace.');
  await p.tab.getByLabel('New comment').fill('I **agree**.');
  await p.press('Add comment');
  await p.tab.getByRole('tab', { name: 'Comments (2)' }).waitFor();
  await p.tab.getByRole('treeitem').last().click();
  await p.sees('About this observation.');
  await check('sdk-comments');
  await p.go('sessions/visit');
  await p.sees('About this session.');
  await check('sdk-session-comments');
});

test('a prompt has the name that the SDK gave it, and counts the spans that used it', withLangfuse, async () => {
  await open((await langfuseLinks()).trace, 'chat');
  await p.tab.getByRole('treeitem').last().click();
  await tab('Details');
  await p.tab.getByRole('link', { name: 'faq/answer' }).click();
  await tab('Usage');
  await heading('faq/answer');
  assert.equal(await p.row('v1').getByRole('cell').first().textContent(), '4');
  await check('sdk-prompt-usage');
  await tab('Comments (1)');
  await p.sees('About this prompt.');
  await check('sdk-prompt-comments');
  await p.go('prompts');
  await shows(p.row('faq/answer'), /4$/);
  await check('sdk-prompts');
});

test("the links of Langfuse's JavaScript SDK open the run and the item", needs('npm-langfuse', fs.existsSync(path.join(packages, 'installed'))), async () => {
  const printed = await run(process.execPath, 'with-langfuse.mjs', packages);
  const link = (part) => printed.match(new RegExp(`http\\S+/${part}/\\S+`))[0];
  await open(link('runs'), 'letters');
  await shows(summary('upper'), /1\.00.*1 of 1/);
  await shows(results('abc'), /ABC.*ABC.*exact: 1/s);
  await open(link('items'), 'letters');
  await p.tab.getByRole('region', { name: 'Expected output' }).getByText('ABC').waitFor();
  await open(link('traces'), 'experiment-item-run');
});

test("a developer compares two experiments that Phoenix's client ran, and reads its note", needs('pip-phoenix', python('phoenix')), async () => {
  const printed = await run(python('phoenix'), 'with_phoenix.py');
  const [list, guess] = printed.match(/http\S+\/datasets\/\S+/g), [, span] = printed.match(/noted span (\w+)/);
  const { charged, shown } = await costs('world capitals', 4);
  assert.ok(charged > 0);
  assert.deepEqual(shown, { 'guess': 0, 'look up': charged });

  await open(guess, 'world capitals');
  assert.deepEqual([await choice('guess').isChecked(), await choice('look up').isChecked()], [true, false]);
  await open(list, 'world capitals');
  await shows(summary('guess'), /0\.50.*2 of 2/);
  await shows(summary('look up'), /1\.00.*sim\/echo.*4 of 4/);
  await shows(results('Peru'), /Lima.*Paris.*correct: 0.*Lima.*correct: 1 \(\+1\)/s);
  await check('sdk-phoenix-comparison');
  await p.tab.goto(`${env.PHOENIX_COLLECTOR_ENDPOINT}/redirects/spans/${span}`);
  await tab('Comments (1)');
  await p.sees('Checked by hand.');
});
