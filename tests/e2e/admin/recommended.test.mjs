// YAML keeps the released defaults, and apply names the recommended settings that new resources lack. The importer adds them.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { allFeatures } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';

const budget = (name, more) => ({ kind: 'budget', name, spec: { match: { user: name }, unit: 'usd', limit: 5, window: 'day', ...more } });
const team = (name, spec = {}) => ({ kind: 'team', name, spec });

async function start(t, env) {
  const c = await Cluster.start({ nodes: 1, env });
  t.after(() => c.stop());
  const save = (name, text) => {
    fs.writeFileSync(path.join(c.dir, name), text);
    return path.join(c.dir, name);
  };
  const notesOf = async (text) => {
    const { code, err } = await c.ctl('apply', '-f', save('cluster.yaml', text));
    assert.equal(code, 0, err);
    return err.split('\n').filter((line) => line.includes('recommended'));
  };
  return { c, save, notesOf, apply: (...resources) => notesOf(resources.map((r) => JSON.stringify(r)).join('\n---\n')) };
}

test('apply says once, in one line, what new resources lack at the feature level', async (t) => {
  const { c, apply } = await start(t, { QUORATE_HOLD_LEVEL: '10' });
  const resources = [...Array.from({ length: 50 }, (_, i) => team(`t${i}`)), budget('b')];
  assert.deepEqual(await apply(...resources),
    ['quoratectl: note: recommended, but not set: `protect_records: true` on team t0 and 49 more; `clamp: true` on budget b']);
  assert.deepEqual((await c.admin('GET', 'teams/t0')).spec, {});
  assert.deepEqual(await apply(...resources), []);
  assert.deepEqual(await apply(team('chosen', { protect_records: false }), budget('exact', { clamp: false }),
    budget('soft', { mode: 'Soft' }), budget('counted', { unit: 'requests' }),
    { kind: 'limit', name: 'rpm', spec: { match: { team: 't0' }, requests_per_minute: 5 } }), []);
});

test('imported resources lack nothing', async (t) => {
  const { c, save, notesOf } = await start(t);
  const config = { model_list: [{ model_name: 'chat', litellm_params: { model: 'openai/gpt-4o', api_base: `${c.gatewayUrl(c.nodes[0])}/v1`, api_key: 'unused' } }] };
  const dump = 'COPY public."LiteLLM_TeamTable" (team_id, team_alias, max_budget, budget_duration, tpm_limit) FROM stdin;\n'
    + 't1\tshop\t5\t1d\t900\nt2\tlab\t5\t1d\t900\n\\.\n';
  const { out, err } = await c.ctlOffline('import', 'litellm', save('config.yaml', JSON.stringify(config)), '--db', save('dump.sql', dump));
  assert.equal(err.match(/clamp: true/g).length, 1, err);
  assert.deepEqual(await notesOf(out), []);
  assert.equal((await c.admin('GET', 'teams/shop')).spec.protect_records, true);
  assert.deepEqual((await c.admin('GET', 'budgets')).items.map(({ spec }) => spec.clamp), [true, true]);
});

test('shortcuts add lost_calls unless the strict rule is asked for, and apply advises only that field', async (t) => {
  const { c, apply } = await start(t);
  await allFeatures(c);
  const cases = [['', 'estimate', 'ended'], ['--broken-streams running', undefined, 'running'], ['--lost-calls worst_case', 'worst_case', undefined]];
  for (const [i, [flags, ...expected]] of cases.entries()) {
    const { code, err } = await c.ctl(...`budget create b${i} --user u --budget 5usd/day ${flags}`.trim().split(' '));
    assert.equal(code, 0, err);
    const { spec } = await c.admin('GET', `budgets/b${i}`);
    assert.deepEqual([spec.lost_calls, spec.broken_streams], expected);
  }
  assert.match((await c.ctl('set', 'budget', 'b0', 'broken_streams=running')).err, /running overrides lost_calls/);
  assert.doesNotMatch((await c.ctl('set', 'budget', 'b0', 'lost_calls-')).err, /overrides/);
  assert.deepEqual(await apply(budget('plain', { clamp: true })), ['quoratectl: note: recommended, but not set: `lost_calls: estimate` on budget plain']);
  assert.deepEqual(await apply(budget('taught', { clamp: true, lost_calls: 'estimate' }), budget('strict', { clamp: true, broken_streams: 'running' })), []);
});

test("a shortcut's budget becomes soft by the same command as in version 0.5.0", async (t) => {
  const { c } = await start(t);
  for (const command of ['team create lab --budget 5usd/day', 'set budget lab-day mode=soft clamp-']) {
    const { code, err } = await c.ctl(...command.split(' '));
    assert.equal(code, 0, err);
  }
});
