// Tests the import and export of datasets as files, through the admin API and quoratectl.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test, { after, before } from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { keyIsKnown, teamsWithKeys } from '../lib/records.mjs';
import { seeded } from '../lib/respell.mjs';

let cluster, token, secret, serial = 0;

before(async () => {
  cluster = await Cluster.start({ nodes: 1 });
  await teamsWithKeys(cluster, { ours: {}, theirs: {} });
  token = await cluster.developer('ours');
});
after(() => cluster.stop());

async function create(team = 'ours') {
  const name = `set-${++serial}`;
  await cluster.apply({ kind: 'dataset', name, spec: { team, title: name } });
  return name;
}
async function ask(method, where, body) {
  const r = await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/${where}`, { method, body, headers: { authorization: `Bearer ${token}` } });
  return { status: r.status, text: await r.text() };
}
async function upload(name, file, query = '') {
  const { status, text } = await ask('POST', `datasets/${name}/import?${query}`, file);
  return { status, ...JSON.parse(text) };
}
const exported = async (name, format = 'jsonl') => (await ask('GET', `datasets/${name}/export?format=${format}`)).text;
const itemsOf = async (name) => (await exported(name)).split('\n').filter(Boolean).map((line) => JSON.parse(line));
const withoutId = (item) => Object.fromEntries(Object.entries(item).filter(([key]) => key !== 'id'));

test('files are read as people and spreadsheets save them', async () => {
  const name = await create();
  const wanted = [{ input: 'Café, "noir"?', expected: '007' }, { input: 'Two; 5 €', expected: 'yes' }];
  const csv = 'input,expected\n"Café, ""noir""?",007\nTwo; 5 €,yes\n';
  const semicolons = 'Question;Answer;;\r\n"Café, ""noir""?";007;;\r\n;;;\r\n"Two; 5 €";yes;;\r\n';
  const lines = wanted.map((item) => JSON.stringify(item));
  const files = {
    plain: [csv],
    'byte order mark': [`\ufeff${csv}`],
    'old Mac line ends': [csv.replaceAll('\n', '\r')],
    semicolons: [semicolons],
    'a declared separator': [`sep=;\r\n${semicolons}`],
    'UTF-16 with tabs': [Buffer.from('\ufeffInput\tExpected Output\r\nCafé, "noir"?\t007\r\nTwo; 5 €\tyes', 'utf16le')],
    'spaces after commas': ['input, expected\n"Café, ""noir""?", 007\nTwo; 5 €, "yes"'],
    'a repeated header': [csv.replace('Two', 'input,expected\nTwo')],
    'a Markdown fence': [`\`\`\`csv\n${csv}\`\`\`\n`],
    titles: [`Cases, third quarter\n\n${semicolons}`, /header is on line 3/],
    'JSON Lines': [`\ufeff${lines.join('\r\n\r\n')}`],
    'a JSON array': [JSON.stringify(wanted, null, 2)],
    'a wrapped array': [JSON.stringify({ items: wanted.map(({ input, expected }) => ({ input, expectedOutput: expected })) })],
  };
  for (const [what, [file, warning = /^$/]] of Object.entries(files)) {
    const result = await upload(name, file, 'dry_run=true');
    assert.deepEqual(result.first_items?.map(withoutId), wanted, `${what}: ${result.error?.message}`);
    assert.match(result.warnings.join(), warning, what);
  }
  for (const [file, cause] of [[Buffer.from(csv.replace('€', '\x80'), 'latin1'), /line 2 is not valid UTF-8; .*CSV UTF-8/],
    [Buffer.from(csv, 'utf16le'), /UTF-16 without a byte order mark.*CSV UTF-8/]]) {
    assert.match((await upload(name, file, 'dry_run=true')).error.message, cause);
  }
  assert.deepEqual(await itemsOf(name), [], 'a dry run stores nothing');
});

test('columns become the input, the expected output and metadata', async () => {
  const name = await create();
  const first = async (file, query = '') => withoutId((await upload(name, file, `dry_run=true&${query}`)).first_items[0]);
  assert.deepEqual(await first('question\nWell, why?\n'), { input: 'Well, why?' });
  assert.deepEqual(await first('Name,"City, state",Reply,n\nAda,Ulm,Hi,1\n', `input=${encodeURIComponent('Name,City, state')}&expected=Reply`),
    { input: { 'Name': 'Ada', 'City, state': 'Ulm' }, expected: 'Hi', metadata: { n: '1' } });
  assert.deepEqual(await first('input,answer,metadata\n"{""a"": 1}",x,"{""k"":2}"', 'expected=-'), { input: { a: 1 }, metadata: { answer: 'x', k: 2 } });
  const messages = [{ role: 'user', content: 'Why?' }, { role: 'assistant', content: 'Because.' }];
  assert.deepEqual(await first(JSON.stringify({ messages })), { input: [messages[0]], expected: 'Because.' });
  assert.match((await upload(name, 'input,n\na,1\nTotal,1\n', 'dry_run=true')).warnings[0], /looks like a total/);
  const unknown = await upload(name, 'Frage;Antwort\nWarum, bitte?;Darum\n', 'dry_run=true');
  assert.deepEqual([unknown.added, unknown.columns.map((column) => column.name)], [0, ['Frage', 'Antwort']]);
});

test('a faulty file is refused as a whole, with its cause', async () => {
  const name = await create();
  for (const [file, cause, query] of [
    ['Frage,Antwort\na,b\n', /no column named input.*"Frage", "Antwort"/],
    ['input\na\n', /input: the file has no such column/, 'input=input,other'],
    ['input\na\n', /expected: the file has no such column/, 'expected=other'],
    ['input,expected\n"a\nb",c\nd,e,f\n', /Line 4 has more values/],
    ['input,expected\na,b\n"c,d\n', /Line 3: a quoted value/],
    ['input,expected\na,b\n,d\n', /Line 3: the input is empty/],
    ['input,x,x\na,b,c\n', /two columns are named "x"/],
    ['id,input\n1,a\n1,b\n', /Lines 2 and 3 have the same ID/],
    [`input\n${'x'.repeat(330000)}\n`, /Line 2: input .* 320 KiB/],
    ['{"input":"a"}\n{"input":}\n', /Line 2 is not one JSON value: column 10/],
    [Buffer.concat([Buffer.from('input\né\n'), Buffer.from([0xe9])]), /line 3 is not valid UTF-8/],
    ['PK\x03\x04\0\0', /Excel workbook .* as CSV/],
    ['input,expected\n', /no items/],
  ]) {
    const { status, error } = await upload(name, file, query);
    assert.equal(status, 400, String(cause));
    assert.match(error.message, cause);
  }
  assert.deepEqual(await itemsOf(name), []);
  const theirs = await create('theirs');
  assert.deepEqual([(await upload(theirs, 'input\na\n')).status, (await ask('GET', `datasets/${theirs}/export`)).status], [404, 404]);
});

test('a file may be larger than other bodies', async () => {
  const name = await create();
  const file = `input\n${`${'x'.repeat(50000)}\n`.repeat(100)}`;
  assert.equal((await upload(name, file, 'dry_run=true')).added, 100);
  assert.equal((await ask('PUT', `datasets/${name}/items?id=a`, file)).status, 413);
});

// Calls an SDK's API as the team "ours".
async function sdk(where, body) {
  secret ??= (await cluster.key({ team: 'ours', can: ['read', 'prompts'] })).secret;
  await keyIsKnown(cluster, secret);
  const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/${where}`, { method: body ? 'POST' : 'GET', body: body && JSON.stringify(body),
    headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json' } });
  assert.equal(r.status, 200, where);
  return r.json();
}

test('every interface pages through the same items, and counts them', async () => {
  const name = await create();
  const all = Array.from({ length: 1300 }, (_, i) => `${1300 - i}`);
  assert.equal((await upload(name, `id,input\n${all.map((id) => `${id},text`).join('\n')}`)).added, 1300);
  await ask('DELETE', `datasets/${name}/items?id=7`);
  await sdk('api/public/dataset-items', { datasetName: name, id: '1000', status: 'ARCHIVED' });
  const kept = all.filter((id) => id !== '7'), ids = (items) => items.map(({ id }) => id);
  assert.deepEqual(ids(await itemsOf(name)), kept);

  const page = async (query) => JSON.parse((await ask('GET', `datasets/${name}/items?${query}`)).text);
  const [first, last, none] = [await page('limit=1000'), await page('limit=1000&after=1000'), await page('after=5000')];
  assert.deepEqual(ids([...first.items, ...last.items]), kept);
  assert.deepEqual([first.total, first.next, last.total, last.next, none.total, none.items], [1299, '1000', 1299, undefined, 1299, []]);

  const listed = await sdk(`api/public/dataset-items?datasetName=${name}&limit=500&page=3`);
  assert.deepEqual([ids(listed.data), listed.meta.totalItems], [kept.filter((id) => id !== '1000').reverse().slice(1000), 1298]);
  const [set] = (await sdk(`v1/datasets?name=${name}`)).data;
  assert.equal(set.example_count, 1299);
  assert.ok((await sdk(`v1/datasets/${set.id}/versions`)).data.length >= 2);
  assert.deepEqual(ids((await sdk(`v1/datasets/${set.id}/examples`)).data.examples), kept);
});

test('the pages of an earlier version stay the same while items are changed, deleted and added', async () => {
  const name = await create(), ids = Array.from({ length: 40 }, (_, i) => `${i}`);
  await upload(name, `id,input\n${ids.map((id) => `${id},old`).join('\n')}`);
  await sdk('api/public/dataset-items', { datasetName: name, id: '5', status: 'ARCHIVED' });
  const version = new Date(Date.now() + 50);
  const pages = () => Promise.all([1, 2, 3, 5, 6, 7, 20].map((page) =>
    sdk(`api/public/dataset-items?datasetName=${name}&version=${version.toISOString()}&limit=7&page=${page}`)));
  await cluster.until('the version lies in the past', async () => Date.now() > version.getTime() + 50);
  const then = await pages();
  assert.deepEqual(then.map(({ data, meta }) => [data.length, meta.totalItems]), [7, 7, 7, 7, 4, 0, 0].map((n) => [n, 39]));
  const changes = [{ id: 'new' }, { id: '39' }, { id: '0' }, { id: '5', status: 'ACTIVE' }, { id: '20', status: 'ARCHIVED' }, { id: '39', input: 'again' }];
  for (const change of changes) {
    await sdk('api/public/dataset-items', { datasetName: name, input: 'new', ...change });
    assert.deepEqual(await pages(), then, change.id);
  }
  for (const id of ids.slice(22, 38)) await ask('DELETE', `datasets/${name}/items?id=${id}`);
  assert.deepEqual(await pages(), then);
});

test('an export can be imported again, even if it exceeds a request or has an item without an input', async () => {
  const name = await create();
  await sdk('api/public/dataset-items', { datasetName: name, id: 'empty', expectedOutput: 'x' });
  const large = 'a "quoted"\nline'.padEnd(300000, 'x');
  for (const part of ['a', 'b']) {
    assert.equal((await upload(name, JSON.stringify(Array.from({ length: 29 }, (_, i) => ({ id: `${part}${i}`, input: large }))))).added, 29);
  }
  for (const format of ['jsonl', 'csv']) {
    const file = path.join(cluster.dir, `large.${format}`), text = await exported(name, format);
    assert.ok(text.length > 16 << 20);
    fs.writeFileSync(file, text);
    assert.match((await cluster.ctl('dataset', 'import', name, file)).out, /^0 added, 0 updated, 59 unchanged$/m);
  }
  const other = path.join(cluster.dir, 'large.txt');
  fs.writeFileSync(other, `input\n${'x\n'.repeat(9 << 20)}`);
  assert.match((await cluster.ctl('dataset', 'import', name, other)).err, /larger than 16 MiB, and is not an export/);
});

test('random texts survive both exports, and no cell of the CSV file is a formula', async () => {
  const random = seeded(63);
  const parts = ['=', '+', '-', '@', '＝', "'", '"', ',', ';', '\t', '\r', '\n', '\r\n', ' ', '{', '1', 'é', '語', '😀', 'input'];
  const text = () => `${Array.from({ length: Math.floor(random() * 5) }, () => parts[Math.floor(random() * parts.length)]).join('')}x`;
  const items = Array.from({ length: 300 }, (_, i) => ({ id: `${text()}${i}`, input: text(), expected: text(), metadata: { note: text() } }));
  const [name, copy] = [await create(), await create()];
  assert.equal((await upload(name, JSON.stringify(items))).added, 300);
  assert.deepEqual(await itemsOf(name), items);
  const csv = await exported(name, 'csv');
  const cells = [...csv.matchAll(/"((?:[^"]|"")*)"|([^,;\t\r\n]+)/g)].map(([, quoted, plain]) => quoted ?? plain);
  assert.equal(cells.length, 6 + 4 * 300);
  assert.deepEqual(cells.filter((cell) => /^\s*[=+\-@＝]/.test(cell)), []);
  assert.equal((await upload(copy, csv)).added, 300);
  assert.deepEqual(await itemsOf(copy), items);
});

test('quoratectl imports a corrected file without duplicates, and exports it', async () => {
  const name = await create();
  const file = path.join(cluster.dir, 'cases.csv');
  fs.writeFileSync(file, 'Subject;Reply;Tag\nHello;Hi;a\nHello;Hey;b\nBye;=1+1;c\n');
  assert.match((await cluster.ctl('dataset', 'import', name, file)).err, /no column named input/);
  const run = () => cluster.ctl('dataset', 'import', name, file, '--input', 'Subject', '--expected', 'Reply');
  assert.equal((await run()).out, 'input: Subject\nexpected: Reply\nmetadata: Tag\n3 added, 0 updated, 0 unchanged\n');
  fs.writeFileSync(file, 'Subject;Reply;Tag\nHello;;a\nHello;Hey;b\nBye;=1+1;c\nNew;;\n');
  assert.match((await run()).out, /1 added, 1 updated, 2 unchanged/);
  const { out } = await cluster.ctl('dataset', 'export', name);
  assert.deepEqual(out.trim().split('\n').map((line) => JSON.parse(line)).map(({ input, expected }) => [input, expected]),
    [['Hello', undefined], ['Hello', 'Hey'], ['Bye', '=1+1'], ['New', undefined]]);
  assert.match((await cluster.ctl('dataset', 'export', name, '-o', 'excel')).out, /^\ufeffid,input,expected,metadata.*,Bye,'=1\+1,/s);
  assert.equal((await cluster.ctl('dataset', 'export', 'missing')).code, 1);
  assert.match((await cluster.ctl('dataset', 'import', 'missing', file)).err, /does not exist. Create it in the dashboard/);
});

test('a saved view is shown to its team and to the cluster, and one without a team to the cluster only', async () => {
  const view = (name) => ({ name, screen: 'traces', params: 'filter=error%3Dtrue' });
  const hidden = [await cluster.admin('POST', 'views', view('all')), await cluster.admin('POST', 'views?team=theirs', view('theirs'))];
  const own = JSON.parse((await ask('POST', 'views', JSON.stringify(view('ours')))).text);
  assert.deepEqual(JSON.parse((await ask('GET', 'views')).text).items, [own]);
  assert.deepEqual([own.team, own.screen, own.params], ['ours', 'traces', 'filter=error%3Dtrue']);
  for (const { id } of hidden) assert.equal((await ask('DELETE', `views/${id}`)).status, 404);
  assert.equal((await ask('DELETE', `views/${own.id}`)).status, 200);
  await cluster.kill(cluster.nodes[0]);
  cluster.run(cluster.nodes[0]);
  await cluster.ready();
  const names = async () => (await cluster.admin('GET', 'views')).items.map(({ name }) => name).sort();
  assert.deepEqual(await cluster.until('views are read', names), ['all', 'theirs']);
  await cluster.admin('DELETE', `views/${hidden[0].id}`);
  assert.deepEqual(await names(), ['theirs']);
});
