// Checks that the models in examples and defaults are in the catalogue, and are not about to be retired. The result depends on
// the date, so this is a step of a release, and of no other tier.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { pagesOf } from '../lib/examples.mjs';

const root = path.resolve(import.meta.dirname, '../../..');
const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');
const NOTICE_DAYS = 90;
const DEADLINE = new Date(Date.now() + NOTICE_DAYS * 86400000).toISOString().slice(0, 10);
const MAKERS = { claude: 'anthropic', gemini: 'gemini', gpt: 'openai', o: 'openai' };
const MENTION = /(?<![\w.-])(?<azure>azure\/(?:eu\/|us\/)?)?(?<name>(?:(?:gpt|gemini)-\d|claude-(?:\d|[a-z]+-\d)|o\d\b)(?:[\w.-]*\w)?\*?)/g;

// These lines state a fact about one model, or make up a name to show what happens to an unknown one.
const EXEMPT = /`gpt-4o-mini`: 8,500|(gpt|claude-[a-z]+)-9\b/;

// Maps "vendor/model" to the date of its retirement, or to '' if it has none.
function retirementsOf(catalogue) {
  const dates = new Map();
  let vendor;
  for (const line of catalogue.split('\n')) {
    vendor = /^X\("(.+?)"/.exec(line)?.[1] ?? vendor;
    const name = /^"([^\s"]+) /.exec(line)?.[1], model = `${vendor}/${name}`;
    if (name) dates.set(model, /retirement_date=([\d-]+)/.exec(line)?.[1] ?? dates.get(model) ?? '');
  }
  return dates;
}

// A pattern is judged by the model that is its stem, or else by the last of its models to be retired.
function faultsOf(file, text, dates, deadline) {
  return text.split('\n').flatMap((line, i) => (EXEMPT.test(line) ? [] : [...line.matchAll(MENTION)]).flatMap(({ groups }) => {
    const model = `${groups.azure ?? `${MAKERS[/^[a-z]+/.exec(groups.name)[0]]}/`}${groups.name}`;
    const matches = [...dates].filter(([known]) => (model.endsWith('*') ? known.startsWith(model.slice(0, -1)) : known === model));
    if (matches.length === 0) return [`${file}:${i + 1}: ${model} is not in the catalogue`];
    const date = dates.get(model.replace('*', '')) ?? (matches.every(([, each]) => each) ? matches.map(([, each]) => each).sort().at(-1) : '');
    return date && date < deadline ? [`${file}:${i + 1}: ${model} is retired on ${date}`] : [];
  }));
}

test('the checker reports unknown and retiring models, each by its vendor', () => {
  const dates = retirementsOf('X("azure",\n"gpt-1 in=1\\n"\nX("openai",\n"gpt-1 in=1\\n"\n"gpt-2-a in=1\\n"\n"gpt-1 retirement_date=2001-01-31\\n"');
  const text = 'Use azure/gpt-1 or gpt-2*.\nNot openai/gpt-1, gpt-1* or gpt-3.';
  assert.deepEqual(faultsOf('a.md', text, dates, '2001-02-01'), [
    'a.md:2: openai/gpt-1 is retired on 2001-01-31',
    'a.md:2: openai/gpt-1* is retired on 2001-01-31',
    'a.md:2: openai/gpt-3 is not in the catalogue',
  ]);
  assert.equal(faultsOf('a.md', text, dates, '2001-01-01').length, 1);
});

// The reference is generated from the help texts and the fields' descriptions, so it stands for those.
test(`no example names a model that is unknown, or retired within ${NOTICE_DAYS} days`, () => {
  const under = (folder) => fs.readdirSync(path.join(root, folder), { recursive: true }).map((file) => `${folder}/${file}`);
  const samples = ['ui/src', 'packaging', 'ansible'].flatMap(under).filter((file) => /(?<!\.test)\.(tsx?|ya?ml|json|md)$/.test(file));
  const dates = retirementsOf(read('base/prices/catalogue.def'));
  const faults = ['README.md', ...pagesOf(root), ...samples].flatMap((file) => faultsOf(file, read(file), dates, DEADLINE));
  assert.equal(faults.length, 0, faults.join('\n'));
});

test(`no default model is unknown, or retired within ${NOTICE_DAYS} days`, () => {
  const HOSTS = { GEMINI: ['gemini', 'vertex'], VERTEX: ['vertex'], MISTRAL: ['vertex'], INVOKE: ['bedrock'], CONVERSE: ['bedrock'] };
  const dates = retirementsOf(read('base/prices/catalogue.def'));
  const probes = [...read('node/admin/api/targets/providers.c').matchAll(/^#define PROBE_(\w+) +"(.+)"/gm)];
  assert.deepEqual(probes.map(([, form]) => form), Object.keys(HOSTS));
  const models = probes.flatMap(([, form, name]) => HOSTS[form].map((vendor) => `${vendor}/${name}`));
  assert.deepEqual(models.filter((model) => !dates.has(model) || (dates.get(model) && dates.get(model) < DEADLINE)), []);
  const agents = ['claude', 'codex', 'gemini'].map((name) => `client/run/${name}.c`);
  const defaults = (file) => read(file).split('\n').map((line) => (/_model = "/.test(line) ? line : '')).join('\n');
  assert.deepEqual(agents.flatMap((file) => faultsOf(file, defaults(file), dates, DEADLINE)), []);
});
