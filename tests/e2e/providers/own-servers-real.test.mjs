// Budgets at real Ollama and llama.cpp servers. At 1,000 USD for a million output tokens, a token costs 0.001 USD.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { APIS, capped } from '../lib/capped.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { startLlama } from '../lib/llama.mjs';
import { ollamaMissing, serve, startOllama } from '../lib/local-servers.mjs';
import { freePorts } from '../lib/ports.mjs';

const SERVERS = {
  ollama: startOllama,
  async 'llama.cpp'(t) {
    const llama = await startLlama(['--temp', '0', '--n-predict', '100']);
    t.after(llama.stop);
    return llama;
  },
};

for (const [name, start] of Object.entries(SERVERS)) {
  test(name, { skip: ollamaMissing }, async (t) => {
    const { url, model } = await start(t);
    const cluster = await Cluster.start({ nodes: 1 });
    t.after(() => cluster.stop());

    await t.test('two commands lead from quorated --dev to a capped answer', async (t) => {
      const [base] = await freePorts(3);
      const home = await serve(t, process.env.QUORATED, ['--dev', '--dir', 'dev', '--base-port', String(base)], {}, `http://127.0.0.1:${base}/readyz`);
      await cluster.until('it has written its settings', async () => fs.readFileSync(`${home}/dev/env`, 'utf8').includes('QUORATE_KEY'));
      const { stdout, stderr } = await promisify(execFile)('bash', ['-ec', `. dev/env
        "$QUORATECTL" provider add ${name} --url ${url} --price 0/1000 >&2
        "$QUORATECTL" run --budget 0.02usd -- sh -c 'curl -sS "$OPENAI_BASE_URL/chat/completions" -H "Authorization: Bearer $OPENAI_API_KEY" -d "$BODY"'`],
      { cwd: home, env: { ...process.env, BODY: JSON.stringify(APIS.chat(`${name}/${model}`, 16)[1]) } });
      assert.equal(JSON.parse(stdout).usage?.completion_tokens, 16, stdout);
      assert.match(stderr, /0\.016/);
    });

    // The gateway is not told which server this is.
    assert.equal((await cluster.ctl('provider', 'add', 'own', '--url', `${new URL(url).origin}/v1`, '--price', '0/1000')).code, 0);
    for (const [api, request] of Object.entries(APIS)) {
      await t.test(`a budget holds through ${api}`, async () => {
        const { send } = await capped(cluster, 0.016);
        const first = await send(request(`own/${model}`, 16));
        assert.equal(first.cost, 0.016, first.text);
        assert.match((await send(request(`own/${model}`, 16))).text, /budget/);
      });
    }
    await t.test("a request without a limit gets one, which the server's own fields do not lift", async () => {
      const { send } = await capped(cluster, 1, { max_output_tokens: 4 });
      assert.equal((await send(APIS.chat(`own/${model}`))).cost, 0.004);
      for (const more of [{ n_predict: 12 }, { options: { num_predict: 12 } }]) {
        const { status, cost, text } = await send(APIS.chat(`own/${model}`), more);
        assert.ok(status === 400 || cost === 0.004, text);
      }
    });
    await t.test('its model is listed, and passes the test of the limit', async () => {
      assert.match((await (await capped(cluster, 1)).list('own')).join(), /^smollm2(:latest)?$/);
      assert.match((await cluster.ctl('provider', 'test', 'own')).out, /Output limit: pass/);
    });
    if (name === 'ollama') {
      await t.test('a stream is cut off if the limit is in the field that it ignores', async () => {
        await cluster.admin('PATCH', 'providers/own', { max_tokens_field: 'max_completion_tokens' });
        const { send } = await capped(cluster, 0.004);
        assert.match((await send(APIS.chat(`own/${model}`, 4), { stream: true })).text, /ignored the output limit/);
      });
    }
  });
}
