// Checks whose requests the budget in docs/guides/company-budget.md covers, and an org's.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { blocksOf } from '../lib/examples.mjs';
import { here } from '../lib/here.mjs';

test("the company's budget covers every key, and an org's only the keys of its teams", { timeout: 120000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  const file = path.join(c.dir, 'example.yaml');
  for (const block of blocksOf(path.join(here, '../../docs/guides/company-budget.md')).filter((b) => b.lang === 'yaml')) {
    fs.writeFileSync(file, block.text);
    const { code, err } = await c.ctl('apply', '-f', file);
    assert.equal(code, 0, err);
  }
  await c.apply({ kind: 'team', name: 'without-org', spec: {} },
    { kind: 'org', name: 'labs', spec: {} }, { kind: 'team', name: 'robotics', spec: { org: 'labs' } },
    { kind: 'budget', name: 'labs', spec: { match: { org: 'labs' }, unit: 'usd', limit: 5000, window: { every: 'month' } } },
    { kind: 'route', name: 'chat', spec: { targets: [{ provider: 'sim', model: 'echo' }] } });
  const keys = [await c.key({ team: 'robotics' }), await c.key({ team: 'without-org' }), await c.key({})];

  // Returns what rejected each key's request, or 'ok'.
  const outcomes = (model) => Promise.all(keys.map(async ({ secret }) => {
    const response = await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/chat/completions`, {
      method: 'POST', headers: { authorization: `Bearer ${secret}` },
      body: JSON.stringify({ model, messages: [{ role: 'user', content: 'Hello' }], max_tokens: 5 }) });
    const { error } = await response.json();
    return error ? error.name ?? error.code : 'ok';
  }));
  const expect = async (...expected) => {
    for (const model of ['sim/echo', 'chat']) {
      await c.until(`${model} gives ${expected}`, async () => String(await outcomes(model)) === String(expected));
    }
  };

  await expect('ok', 'ok', 'ok');
  await c.admin('PATCH', 'budgets/labs', { limit: 0 });
  await expect('labs', 'ok', 'ok');
  await c.admin('PATCH', 'budgets/labs', { limit: 5000 });
  await c.admin('PATCH', 'budgets/company', { limit: 0 });
  await expect('company', 'company', 'company');
});
