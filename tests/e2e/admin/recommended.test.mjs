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

test('recommend previews and adds what existing resources lack, and keeps choices', async (t) => {
  const { c, apply } = await start(t, { QUORATE_HOLD_LEVEL: '11' });
  const target = { targets: [{ provider: 'sim', model: 'echo' }] }, url = `${c.gatewayUrl(c.nodes[0])}/v1`;
  const provider = (name, more) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: url, api_key: { value: 'the-secret' }, ...more } });
  await apply(budget('old', { clamp: true, broken_streams: 'ended' }), budget('filed', { managed_by: 'platform' }),
    budget('strict', { clamp: false, broken_streams: 'running' }), budget('soft', { mode: 'soft' }), { kind: 'route', name: 'chat', spec: target },
    { kind: 'route', name: 'own', spec: { ...target, silence: 'ignore', retries: { last_target: 0 } } },
    provider('vllm'), provider('lmstudio', { cancel: 'none' }), provider('proxy'));
  const exported = async () => (await c.ctl('export')).out, spec = async (where) => (await c.admin('GET', where)).spec;
  const early = await c.ctl('recommend', '--write');
  assert.deepEqual([early.code, /cluster finalize/.test(early.err)], [1, true], early.err);
  assert.equal((await spec('budgets/filed')).clamp, undefined);
  await c.finalize();
  await allFeatures(c);

  const before = await exported(), { code, out, err } = await c.ctl('recommend'), secret = (await spec('providers/vllm')).api_key;
  assert.equal(code, 0, err);
  assert.deepEqual(out.split(/\n(?! )/).sort(), ['', '4 of 4 would change', 'budget filed: would change\n  + clamp: yes\n  + lost_calls: estimate',
    'budget old: would change\n  + lost_calls: estimate', 'provider vllm: would change\n  + cancel: bounded',
    'route chat: would change\n  + hedge: confirmed\n  + retries.last_target: 2']);
  for (const note of [/budget strict keeps its own clamp: false/, /route own keeps its own retries.last_target: 0/, /lost_calls: assumes that/]) {
    assert.match(err, note);
  }
  assert.equal((await c.ctl('recommend', '--replay', '1d')).code, 0);
  assert.equal((await c.ctl('recommend', '--replay', '1d', '--write')).code, 2);
  assert.equal((await c.ctl('recommend', 'webhooks')).code, 2);
  assert.equal((await c.ctl('recommend', 'budget', 'absent')).code, 1);
  assert.equal(await exported(), before);

  assert.equal((await c.ctl('recommend', 'budget', 'old', '--write')).out, 'budget old: changed\n  + lost_calls: estimate\n');
  const rest = await c.ctl('recommend', '--write');
  assert.deepEqual(rest.out.match(/^\S.*/gm).sort(), ['budget filed: changed', 'provider vllm: changed', 'route chat: changed']);
  assert.match(rest.err, /budget filed comes from the files of platform/);
  assert.deepEqual((await spec('providers/vllm')).api_key, secret);
  assert.equal((await spec('routes/chat')).hedge, 'confirmed');
  const again = await c.ctl('recommend', '--write');
  assert.deepEqual([again.code, again.out, /no recommended setting is missing/.test(again.err)], [0, '', true]);
});
