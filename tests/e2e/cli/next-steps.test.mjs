// The steps after the quick start: keys for some models, more budgets, agents, own servers, and prices without tokens.
import assert from 'node:assert';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const usage = { prompt_tokens: 5, completion_tokens: 5, total_tokens: 10 };

test('next steps', { timeout: 200000 }, async (t) => {
  const mock = await provider(t, {
    '/chat/completions': () => ({ id: 'c', object: 'chat.completion', choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }], usage }),
    '/images/generations': () => ({ created: 1, data: [{ b64_json: 'AAAA' }] }),
    '/rerank': () => ({ results: [{ index: 0, relevance_score: 1 }], usage }),
    '/echo': () => ({}),
  });
  const own = { dialect: 'openai', base_url: `${mock.url}/v1` };
  const { cluster, url, secret } = await world(t, { openai: { ...own, prices: 'openai' }, own }, { nodes: 3 });
  await cluster.until('all features are on', async () => cluster.admin('GET', 'cluster').then((c) => c.feature_level === c.feature_level_known));
  const ctl = (line) => cluster.ctl(...line.split(' '));
  const send = (key, where, body) => fetch(url + where, {
    headers: { authorization: `Bearer ${key}` }, ...body && { method: 'POST', body: body instanceof FormData ? body : JSON.stringify(body) },
  });
  const chat = (key, model) => send(key, '/chat/completions', { model, max_tokens: 10, messages: [{ role: 'user', content: 'Hello' }] });
  const team = (name, spec = {}) => ({ kind: 'team', name, spec });

  await t.test('calls, lists and the warnings about a new key agree on names', async () => {
    // Lists leave out a model from the day of its retirement.
    await cluster.apply({ kind: 'pricelist', name: 'openai',
      spec: { source: 'test', date: '2998-01-01', prices: 'gpt-4o-mini in=0.15 out=0.6\n', profiles: 'gpt-4o-mini retirement_date=2999-01-01\n' } });
    await cluster.apply({ kind: 'route', name: 'lab-*', spec: { targets: [{ provider: 'own', model: 'm' }] } },
      team('narrow', { models: ['openai/gpt-4o*'] }), { kind: 'setting', name: 'self_service', spec: { enabled: true } });
    for (const [owner, entry, name, works] of [
      ['a', 'gpt-4o-mini', null, true], ['a', 'openai/gpt-4o-mini', null, true], ['a', 'gpt-4o*', 'gpt-4o-mini', true],
      ['a', 'gpt-unreleased', null, true], ['a', 'lab-1', null, true], ['narrow', 'gpt-4o-mini', null, true],
      ['narrow', 'gpt-5', null, false], ['a', 'nosuch/model', null, false], ['a', 'opnai/*', 'opnai/gpt-5', false], ['a', 'echo', null, false],
    ]) {
      const key = await cluster.key({ team: owner, models: [entry] }), model = name ?? entry;
      const listed = (await (await send(key.secret, '/v1/models')).json()).data.map(({ id }) => id);
      const self = await fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/self/models`, { headers: { authorization: `Bearer ${key.secret}` } });
      assert.deepEqual([(await chat(key.secret, model)).ok, (await send(key.secret, `/v1/models/${model}`)).ok, listed.includes(model), key.warnings.length === 0],
        Array(4).fill(works), `${owner} ${entry} ${key.warnings}`);
      assert.deepEqual((await self.json()).items.map(({ id }) => id), listed);
    }
    const priced = await send((await cluster.key({ team: 'a', models: ['gpt-4o-mini'] })).secret, '/api/v1/models');
    assert.equal((await priced.json()).data[0].pricing.prompt, '0.00000015');
    assert.doesNotMatch((await ctl('key create --team a --models *,own/*,*/llama*,la*,own/anything')).err, /warning/);
    assert.match((await ctl('key create --team a --models openai/gpt-4o-mni')).err, /Did you mean openai\/gpt-4o-mini\?/);
    await cluster.apply({ kind: 'model', name: 'own/mistral', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 1 } });
    assert.match((await ctl('key create --team a --models own/mistrl')).err, /Did you mean own\/mistral\?/);
    assert.match((await ctl('team create typo --models smrt')).err, /team typo: model smrt not found/);
    const resources = [team('later', { models: ['new'] }), { kind: 'route', name: 'new', spec: { targets: [{ provider: 'sim', model: 'echo' }] } }];
    assert.deepEqual((await cluster.admin('POST', 'apply?dry_run=true', { resources })).warnings, []);
  });

  await t.test('budget create adds a cap, and replaces none', async () => {
    await ctl('team create few --budget 5usd/month');
    assert.equal((await ctl('budget create --team few --budget 2requests/year')).out, 'budget few-year: created, 2 requests, hard\n');
    const key = (await cluster.key({ team: 'few' })).secret;
    assert.equal((await Promise.all([1, 2, 3, 4].map(() => chat(key, 'sim/echo')))).filter((r) => r.ok).length, 2);
    for (const [flags, expected] of [['--team few', /already exists/], ['x', /--org is required/],
      ['--team fwe', /fwe/], ['--key nokey', /nokey/], ['--org noorg', /noorg/], ['x --team=', /team/]]) {
      const r = await ctl(`budget create --budget 9usd/month ${flags}`);
      assert.notEqual(r.code, 0, flags);
      assert.match(r.err, expected);
    }
  });

  await t.test('connect keeps its key, and reports a missing cap or model', async () => {
    const env = { HOME: path.join(cluster.dir, 'home'), QUORATE_GATEWAYS: url, QUORATE_KEY: secret,
      QUORATE_ENDPOINT: `http://127.0.0.1:${cluster.nodes[0].admin}`, QUORATE_TOKEN_FILE: path.join(cluster.dir, 'admin.token') };
    const connect = (line) => new Promise((ok) => { execFile(process.env.QUORATECTL, ['connect', ...line.split(' ')], { env }, (e, out, err) => ok(err)); });
    const keysOf = async (name) => (await cluster.admin('GET', 'keys')).items.filter((k) => k.spec.team === name).map((k) => k.name);
    await cluster.apply(team('agents'), team('none', { models: [] }), team('each'),
      { kind: 'budget', name: 'each', spec: { match: { team: 'each' }, each: 'key', unit: 'usd', limit: 5, window: 'day' } });

    for (const agent of ['claude-code', 'codex', 'gemini', 'opencode', 'aider']) {
      const [, cure] = /no spending cap.*quoratectl (.*)/.exec(await connect(`${agent} --team agents --write`));
      assert.equal((await ctl(cure)).code, 0);
      const again = await connect(`${agent} --team agents --write --model gpt-4o-mini`);
      assert.match(again, new RegExp(`^key ${agent}-\\w+: kept`));
      assert.doesNotMatch(again, /warning/);
    }
    assert.equal((await keysOf('agents')).length, 5);
    await ctl(`key revoke ${(await keysOf('agents')).find((name) => name.startsWith('codex'))}`);
    assert.match(await connect('codex --team agents --write'), /: created/);
    assert.match(await connect('codex --team agents'), /: created/, 'printed settings may be for somebody else');
    assert.match(await connect('codex --team agents --user ada --write'), /: created[^]*key revoke codex-/);
    assert.doesNotMatch(await connect('codex --team each --write'), /kept|no spending cap/);
    assert.match(await connect('aider --team none --write'), /pass --model/);
    assert.deepEqual(await keysOf('none'), []);
    assert.match(await connect('codex --model nosuch/model'), /warning: the model nosuch\/model was not found/);
  });

  await t.test('the model APIs are served without /v1, and the others are not', async () => {
    const table = fs.readFileSync(path.join(process.env.QUORATE_ROOT, 'node/endpoints/endpoints.def'), 'utf8');
    const apis = [...table.matchAll(/X\(POST, OPENAI\("(.*?)"\)/g)].map((m) => m[1]);
    const form = new FormData();
    form.set('model', 'nosuch');
    form.set('file', new Blob(['x']), 'a.wav');
    const outcome = (where, body) => send(secret, where, body).then(async (r) => [r.status, (await r.json()).error?.message]);
    for (const api of [...apis, 'messages', 'messages/count_tokens', 'files', 'batches', 'models']) {
      const body = /^(audio.trans|images.edits)/.test(api) ? form : { model: 'nosuch' };
      assert.deepEqual(await outcome(`/${api}`, body), await outcome(`/v1/${api}`, body), api);
    }
    assert.equal((await send(secret, '/v2/rerank', { model: 'own/r', query: 'a', documents: ['a'] })).status, 200);
    assert.ok((await chat(secret, 'sim/echo')).headers.has('x-litellm-call-id'));
    for (const where of ['/metrics', '/traces', '/projects', '/v1/v1/rerank', '/x/m:generateContent']) {
      assert.match((await outcome(where, {}))[1], /^Path .* not found/, where);
    }
    await cluster.apply({ kind: 'provider', name: 'files', spec: { ...own, paths: ['/echo'] } });
    assert.equal((await send(secret, '/files/echo')).status, 200, "a provider's passthrough comes first");
  });

  await t.test('a price per unit needs no token prices, and does not make tokens free', async () => {
    await ctl('team create media --budget 5usd/day');
    const key = (await cluster.key({ team: 'media' })).secret;
    for (const field of ['image_usd', 'input_audio_second_usd', 'output_audio_second_usd', 'character_usd']) {
      const model = `own/${field}`;
      assert.equal((await ctl(`set model ${model} ${field}=0.04`)).code, 0);
      for (const r of [await chat(key, model), await send(key, '/v1/embeddings', { model, input: 'a' }), await send(key, '/v1/rerank', { model, query: 'a', documents: ['a'] })]) {
        assert.equal((await r.json()).error?.code, 'unpriced_model', r.url);
      }
      for (const patch of [{ [field]: 0 }, { [field]: null }, { input_usd_per_mtok: 1 }]) {
        await assert.rejects(cluster.admin('PATCH', `models/${encodeURIComponent(model)}`, patch), /usd_per_mtok/);
      }
    }
    const id = (await send(key, '/images/generations', { model: 'own/image_usd', prompt: 'A cat' })).headers.get('x-request-id');
    const row = await cluster.until('it is recorded', async () => (await cluster.admin('GET', `requests?id=${id}`)).items[0]);
    assert.equal(Number(row.cost_usd), 0.04);
    assert.match((await ctl('set model openai/gpt-5 image_usd=0.04')).err, /loses its listed token prices/);
  });

  await t.test("a provider at a gateway's own address is recognized", async () => {
    assert.match((await ctl(`provider add llama.cpp --url ${cluster.gatewayUrl(cluster.nodes[1])}`)).err, /is the gateway's own address/);
    assert.match((await ctl('provider test llama.cpp')).out, /is the gateway's own address/);
    assert.match((await ctl(`set provider llama.cpp base_url=${url.replace('127.0.0.1', 'localhost')}/v1`)).err, /own address/);
    assert.doesNotMatch((await ctl(`set provider llama.cpp base_url=${own.base_url}`)).err, /own address/);
  });
});
