// Tests importing LiteLLM's cost_discount_config and cost_margin_config, in the forms that its documentation gives.
import assert from 'node:assert/strict';
import test from 'node:test';
import { key, runImport } from '../lib/litellm-import.mjs';

const config = (settings) => `model_list:
  - {model_name: a, litellm_params: {model: openai/a, api_key: k}}
  - {model_name: b, litellm_params: {model: anthropic/b, api_key: k}}
litellm_settings: {${settings}}
`;
const tables = { TeamTable: [{ team_id: 't', team_alias: 'shop' }], VerificationToken: [key('a', { team_id: 't' }), key('b')] };

test('a discount goes to its providers, and the global margin becomes a card for each team', (t) => {
  for (const margin of ['0.125', '{percentage: 0.125}']) {
    const r = runImport(t, config(`cost_discount_config: {openai: 0.05}, cost_margin_config: {global: ${margin}}`), { tables });
    assert.match(r.spec('provider', 'openai'), / discount_percent: 5$/);
    assert.doesNotMatch(r.spec('provider', 'anthropic'), /discount/);
    assert.equal(r.spec('ratecard', 'shop'), 'match: team: shop markup_percent: 12.5 basis: cost');
    assert.equal(r.out.match(/kind: ratecard/g).length, r.out.match(/kind: team/g).length);
    assert.doesNotMatch(r.err, /not imported|no equivalent/);
  }
});

test('what a card cannot express is reported', (t) => {
  const r = runImport(t, config('cost_discount_config: {openai: 5, gemini: 0.1, anthropic: 0}, ' +
    'cost_margin_config: {openai: 0.1, global: {percentage: 0.2, fixed_amount: 0.001}}'), { tables });
  assert.doesNotMatch(r.spec('provider', 'openai'), /discount/);
  assert.match(r.spec('ratecard', 'shop'), /markup_percent: 20 /);
  for (const path of ['discount_config.openai', 'discount_config.gemini', 'margin_config.openai', 'margin_config.global.fixed_amount']) {
    assert.ok(r.err.includes(`cost_${path}: not imported`), r.err);
  }
  const teamless = runImport(t, config('cost_margin_config: {global: 0.2}'));
  assert.match(teamless.err, /cost_margin_config.*: not imported/);
});
