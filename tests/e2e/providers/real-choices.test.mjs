// Sends several prompts and choices to a real llama.cpp, which reports the usage of only one, until a token budget refuses.
import assert from 'node:assert/strict';
import test from 'node:test';
import { llamaMissing, startLlama } from '../lib/llama.mjs';
import { world } from '../lib/provider.mjs';

const LIMIT = 100, prompt = ['One, two,', 'Once upon a time', 'The sea is', 'In the year'];
const messages = (content) => [{ role: 'user', content }];
const REQUESTS = {
  'four prompts': ['completions', { prompt, max_tokens: 7 }],
  'three choices': ['chat/completions', { messages: messages('Tell a long story.'), n: 3, max_tokens: 7 }],
  'choices that end by themselves': ['chat/completions', { messages: messages('What is the capital of France?'), n: 3, max_tokens: 16, temperature: 0, stop: ['.'] }],
};

test('a token budget holds at llama.cpp', { timeout: 600000, skip: llamaMissing }, async (t) => {
  const llama = await startLlama(['--parallel', '4', '--metrics']);
  t.after(llama.stop);
  const { cluster, url } = await world(t, { llama: { dialect: 'openai', base_url: llama.url, max_tokens_field: 'max_tokens' } });
  const generated = async () => Number(/^llamacpp:tokens_predicted_total (\d+)/m.exec(await (await fetch(new URL('/metrics', llama.url))).text())[1]);
  let teams = 0;

  for (const [name, [path, request]] of Object.entries(REQUESTS)) {
    for (const stream of [false, true]) {
      await t.test(stream ? `${name}, streamed` : name, async (subtest) => {
        const team = `t${teams++}`, before = await generated();
        await cluster.apply({ kind: 'team', name: team, spec: {} },
          { kind: 'budget', name: team, spec: { match: { team }, unit: 'output_tokens', limit: LIMIT, window: { every: 'once' } } });
        const headers = { authorization: `Bearer ${(await cluster.key({ team })).secret}` }, body = JSON.stringify({ model: `llama/${llama.model}`, stream, ...request });
        await cluster.until('the key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers })).ok);
        let text = '', served = -1;
        for (let isServed = true; isServed && served < LIMIT; served++) {
          const response = await fetch(`${url}/v1/${path}`, { method: 'POST', headers, body });
          [isServed, text] = [response.ok, await response.text()];
        }
        const tokens = await generated() - before;
        subtest.diagnostic(`${served} requests generated ${tokens} of ${LIMIT} tokens`);
        assert.match(text, /budget_exceeded/);
        assert.ok(served > 1 && tokens > 0 && tokens <= LIMIT, `${served} requests generated ${tokens} tokens`);
      });
    }
  }
});
