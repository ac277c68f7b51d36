// Eight parallel greetings to each of 36 current models, with an SDK's defaults, under budgets as the CLI makes them.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import OpenAI from 'openai';
import { binary, Cluster } from '../lib/cluster.mjs';
import { inParallel } from '../lib/vendors/client.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const CURRENT = {
  openai: 'gpt-6.3-astra gpt-6.2-sol gpt-6-luna gpt-5.5 gpt-5.4-mini gpt-4o-mini',
  anthropic: 'claude-fable-5-2 claude-opus-5-6 claude-sonnet-5-6 claude-haiku-5-5',
  gemini: 'gemini-4-argon gemini-3.1-pro-preview gemini-3.8-flash',
  xai: 'grok-4.7 grok-4.3',
  deepseek: 'deepseek-v4-pro deepseek-flash',
  moonshot: 'kimi-k3 kimi-k3.1-pro',
  alibaba: 'qwen4-max qwen3.8-max qwen3.7-plus',
  zai: 'glm-5.4',
  minimax: 'MiniMax-M3',
  mistral: 'mistral-medium-latest',
  groq: 'openai/gpt-oss-120b',
  openrouter: `deepseek/deepseek-v4.1-flash deepseek/deepseek-v4-pro moonshotai/kimi-k3 z-ai/glm-5.4 minimax/minimax-m3 xiaomi/mimo-v2.6-pro
    qwen/qwen3.8-max-0902 x-ai/grok-4.7 anthropic/claude-sonnet-5.5 openrouter/auto`,
};
const MODELS = Object.entries(CURRENT).flatMap(([vendor, names]) => names.split(/\s+/).map((name) => `${vendor}/${name}`));
const ALLOWANCE = ['--allowance', '0.25usd'];
const greeting = (model) => ({ model, messages: [{ role: 'user', content: 'Hello' }] });

describe('eight parallel greetings under a fresh budget of 5 USD', { skip: listsMissing }, () => {
  let cluster, simulator, teams = 0;

  before(async () => {
    [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 1 }), Simulator.start()]);
    simulator.respond = () => ({ text: 'Hello! How can I help?', outputTokens: 300, pauseMs: 1000 });
    await cluster.apply(...Object.keys(CURRENT).map((name) => ({ kind: 'provider', name, spec: simulator.provider(name) })));
  });
  after(() => Promise.all([cluster?.stop(), simulator?.stop()]));

  // These return the errors of the eight requests.
  async function bySdk(model, apiKey) {
    const client = new OpenAI({ apiKey, baseURL: `${cluster.gatewayUrl(cluster.nodes[0])}/v1`, maxRetries: 0 });
    const results = await Promise.allSettled(Array.from({ length: 8 }, () => client.chat.completions.create(greeting(model))));
    return results.filter((r) => r.reason).map((r) => r.reason.message);
  }

  async function underRun(model, key) {
    const script = `for i in 1 2 3 4 5 6 7 8; do
      curl -s -o /dev/null -w '%{http_code}\\n' "$OPENAI_BASE_URL/chat/completions" -H "Authorization: Bearer $OPENAI_API_KEY" -d "$BODY" & done; wait`;
    const env = { PATH: '/usr/bin:/bin', HOME: cluster.dir, TMPDIR: cluster.dir, BODY: JSON.stringify(greeting(model)), QUORATE_KEY: key,
      QUORATE_GATEWAYS: cluster.gatewayUrl(cluster.nodes[0]) };
    const args = ['run', '--budget', '2usd', ...ALLOWANCE, '--', 'sh', '-c', script];
    const statuses = (await promisify(execFile)(path.join(path.dirname(binary), 'quoratectl'), args, { env })).stdout.trim().split('\n');
    assert.equal(statuses.length, 8);
    return statuses.filter((status) => status !== '200');
  }

  async function refusals(greet, flags) {
    const refused = [];
    await inParallel(MODELS, 9, async (model) => {
      const team = `team${++teams}`, created = await cluster.ctl('team', 'create', team, '--budget', '5usd/day', ...flags);
      assert.equal(created.code, 0, created.err);
      const errors = await greet(model, (await cluster.key({ team, can: ['delegate'] })).secret);
      if (errors.length > 0) refused.push(`${model}, ${errors.length} of 8: ${errors[0]}`);
    });
    return refused;
  }

  test('at least 33 of 36 models serve them', async (t) => {
    const refused = await refusals(bySdk, []);
    t.diagnostic(`${MODELS.length - refused.length} of ${MODELS.length} were served.\n${refused.join('\n')}`);
    assert.ok(MODELS.length - refused.length >= 33, refused.join('\n'));
    for (const refusal of refused) assert.match(refusal, /allowance/);
  });

  test('with an allowance, all do', async () => assert.deepEqual(await refusals(bySdk, ALLOWANCE), []));
  test('and also under a run of 2 USD', async () => assert.deepEqual(await refusals(underRun, ALLOWANCE), []));
});
