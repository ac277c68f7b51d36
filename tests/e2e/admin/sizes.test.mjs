// Tests large numbers of resources: applying files of any size, and paginated lists.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';

// Runs quoratectl without a limit on the size of its output.
const run = (c, ...args) => new Promise((ok) => {
  const p = c.spawnCtl(...args);
  const output = { out: '', err: '' };
  p.stdout.setEncoding('utf8').on('data', (text) => { output.out += text; });
  p.stderr.setEncoding('utf8').on('data', (text) => { output.err += text; });
  p.on('close', (code) => ok({ code, ...output }));
});
const names = (items) => items.map((i) => i.name ?? i.id ?? i.no);

test('an export larger than one revision can be applied again', { timeout: 600000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  const file = path.join(c.dir, 'all.yaml');
  const mustRun = async (...args) => { const r = await run(c, ...args); assert.equal(r.code, 0, `${args}: ${r.err}`); return r.out; };

  // The file has 17,000 teams and 1.5 MB of targets. Referenced resources come last.
  const targets = Array.from({ length: 32 }, (_, i) => ({ provider: 'sim', model: `${'m'.repeat(90)}${i}` }));
  const resources = [
    ...Array.from({ length: 400 }, (_, i) => ({ kind: 'route', name: `r${i}`, spec: { targets } })),
    { kind: 'key', name: 'mine', spec: { team: 't16999' } },
    ...Array.from({ length: 17000 }, (_, i) => ({ kind: 'team', name: `t${i}`, spec: {} }))];
  fs.writeFileSync(file, resources.map((r) => `---\n${JSON.stringify(r)}\n`).join(''));
  assert.match(await mustRun('diff', '-f', file), /^17401 of 17401 would change$/m);
  const applied = await mustRun('apply', '-f', file);
  const counts = [...applied.matchAll(/^applied: (\d+) resources?/gm)].map((m) => Number(m[1]));
  assert.equal(counts.reduce((a, b) => a + b), 17401);
  assert.ok(counts.length > 1);
  assert.match(applied, /^key mine: qk-mine-\w+$/m);

  fs.writeFileSync(file, await mustRun('export'));
  assert.match(await mustRun('apply', '-f', file), /^applied: /);
  assert.equal((await run(c, 'diff', '--exit-code', '-f', file)).code, 0);
  assert.equal(JSON.parse(await mustRun('get', 'team', '-o', 'json')).length, 17000);

  // A schema error is refused before anything changes. A later failure reports how much was applied.
  const good = fs.readFileSync(file, 'utf8');
  fs.writeFileSync(file, `${good}---\n{kind: webhook, name: w, spec: {url: 'http://127.0.0.1:1', secret: {value: a-long-random-text}, colour: red}}\n`);
  assert.match((await run(c, 'apply', '-f', file)).err, /^quoratectl: [^\n]*all\.yaml:\d+: webhook w: spec\.colour[^\n]*\n$/);
  fs.writeFileSync(file, `${good}---\n{kind: key, name: zz, spec: {team: nobody}}\n`);
  const { code, err } = await run(c, 'apply', '-f', file);
  assert.equal(code, 1);
  assert.match(err, /key zz: it refers to team nobody, which does not exist/);
  assert.match(err, /\d+ of 17402 resources were applied, because one revision holds at most 1 MiB; apply the file again/);
});

test('every list is paginated', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  await c.until('tokens can be made', () => c.admin('POST', 'tokens', { name: 'x0', role: 'read' }));
  await c.admin('POST', 'tokens', { name: 'x1', role: 'read' });
  const each = (make) => Array.from({ length: 5 }, (_, i) => make(i));
  await c.apply(...each((i) => ({ kind: 'team', name: `t${i}`, spec: {} })),
    ...each((i) => ({ kind: 'budget', name: `b${i}`, spec: { match: { team: `t${i}` }, unit: 'requests', limit: 1, window: { every: 'day' } } })),
    ...each((i) => ({ kind: 'limit', name: `l${i}`, spec: { match: { team: `t${i}` }, requests_per_minute: 10, concurrency: 2 } })));
  for (const i of [0, 1, 2]) await c.admin('POST', `budgets/b${i}/adjust`, { amount: '-1', reason: 'test' });

  for (const [where, list, least] of [['teams', 'items', 5], ['budgets', 'items', 5], ['status/budgets', 'items', 5], ['status/limits', 'items', 10],
    ['tokens', 'items', 2], ['health', 'items', 0], ['audit', 'changes', 15], ['audit/chain', 'links', 15], ['events?follow=false', 'items', 0]]) {
    const whole = await c.admin('GET', where);
    const paged = [];
    let next = '';
    do {
      const page = await c.admin('GET', `${where}${where.includes('?') ? '&' : '?'}limit=2${next && `&after=${next}`}`);
      assert.ok(page[list].length <= 2, where);
      paged.push(...page[list]);
      next = page.next;
    } while (next);
    assert.deepEqual(names(paged), names(whole[list]), where);
    assert.ok(paged.length >= least, `${where}: ${paged.length}`);
    assert.equal(whole.next, undefined, where);
    await assert.rejects(c.admin('GET', `${where}${where.includes('?') ? '&' : '?'}limit=0`), /limit: expected 1 to 10000/);
  }
  for (const wrong of ['x', '0', 'ff'.repeat(129)]) await assert.rejects(c.admin('GET', `teams?after=${wrong}`), /400 .*after: expected the value of `next` from the previous page/);
});
