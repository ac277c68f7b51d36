// Tests importing LiteLLM's priority_reservation, in the forms that its documentation gives.
import assert from 'node:assert/strict';
import test from 'node:test';
import { key, runImport } from '../lib/litellm-import.mjs';

const config = (settings, rates = ['rpm: 10']) => `model_list:
${rates.map((rate, i) => `  - {model_name: m${i}, litellm_params: {model: openai/m${i}, api_key: k, ${rate}}}`).join('\n')}
litellm_settings:
  callbacks: [dynamic_rate_limiter_v3]
  ${settings.join('\n  ')}
`;
const sharesOf = ({ spec }) => spec('provider', 'openai').split('shares: ')[1];
const share = (name, percent, unlent = 50) => `- name: ${name} match: tag.priority: ${name} guaranteed: ${percent} unlent: ${unlent}`;

test("priorities become shares, and a team's priority takes precedence over its key's", (t) => {
  const r = runImport(t, config(['priority_reservation: {prod: 0.7, dev: 0.1}',
    'priority_reservation_settings: {default_priority: 0.15, saturation_threshold: 0.8, saturation_check_cache_ttl: 60}']), { tables: {
    TeamTable: [{ team_id: 't', team_alias: 'shop', metadata: '{"priority": "prod"}' }],
    UserTable: [{ user_id: 'ann', rpm_limit: 5 }],
    VerificationToken: [key('a', { team_id: 't', metadata: '{"priority": "dev"}' }), key('b', { user_id: 'ann', metadata: '{"priority": "dev"}' }),
      key('c', { metadata: '{"priority": "unknown"}' })],
  } });
  assert.equal(sharesOf(r), `${share('prod', 70, 20)} ${share('dev', 10, 20)} - name: default guaranteed: 15 unlent: 20`);
  assert.equal(r.spec('limit', 'openai-m0-rate'), 'match: provider: openai model: m0 requests_per_minute: 10');
  assert.match(r.spec('key', 'a'), /pin: tag.priority: prod$/);
  assert.match(r.spec('key', 'b'), /user: ann end_users: true .*pin: tag.priority: dev$/);
  assert.doesNotMatch(r.spec('key', 'c'), /pin/);
  assert.deepEqual(r.err.match(/\w+ \w+: priority: not imported/g), ['key c: priority: not imported']);
  assert.doesNotMatch(r.err, /callbacks|no equivalent|could not be imported/);
});

test('amounts become percentages, and weights above the whole are scaled down', (t) => {
  const amounts = runImport(t, config(['priority_reservation: {a: {type: rpm, value: 5}, b: {type: tpm, value: 200}, c: {value: 0.1}, d: {type: tps, value: 1}}'],
    ['rpm: 10, tpm: 1000', 'rpm: 20']));
  assert.equal(sharesOf(amounts), `${share('a', 50)} ${share('b', 20)} ${share('c', 10)} - name: default guaranteed: 20 unlent: 50`);
  assert.match(amounts.err, /percentages of the smallest rpm, 10;/);
  assert.match(amounts.err, /priority_reservation\.d: not imported; expected/);
  assert.match(amounts.err, /default_priority: keys without a priority are guaranteed only the 20 %/);

  const over = runImport(t, config(['priority_reservation: {a: 0.6, b: 0.8}']));
  assert.equal(sharesOf(over), `${share('a', 43)} ${share('b', 57)} - name: default`);
  assert.match(over.err, /add up to more than 1/);
});
