// What the money bought, with the vendor simulator. Consecutive turns go to different nodes, one of them a gateway.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { awaitKey, prose } from '../lib/cache-misses.mjs';
import { allFeatures, closeConnections } from '../lib/children.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { ON_TERMINAL } from '../lib/on-terminal.mjs';
import { APIS, partOf, pico, reportOf, sumOf } from '../lib/parts.mjs';
import { seeded } from '../lib/respell.mjs';
import { post } from '../lib/vendors/client.mjs';
import { png } from '../lib/vendors/media.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const CLAUDE = 'anthropic/claude-sonnet-4-6';
const MODELS = { messages: CLAUDE, chat: 'openai/gpt-4o', responses: 'openai/gpt-5.2', gemini: 'gemini/gemini-2.5-pro' };
const random = seeded(1);
const tool = (name, words = 300) => ({ name, description: prose(random, words) });
const step = (name, words) => ({ name, result: prose(random, words) });
const job = (more) => ({ api: 'messages', model: CLAUDE, system: prose(random, 900), task: prose(random, 100),
  tools: ['Bash', 'mcp__jira__search', 'mcp__jira__create', 'mcp__git__log'].map((name) => tool(name)), steps: [step('Bash', 1000), step('mcp__git__log', 200)], ...more });
const assertNear = (got, expected, share) => assert.ok(Math.abs(got / expected - 1) <= share, `${got} is not about ${expected}`);

describe('parts of the cost', { skip: listsMissing }, () => {
  let cluster, simulator, red, blue, turn = 0;
  const send = async (session, c) => {
    const [where, body] = c.request ?? APIS[c.api](c);
    const response = await post(cluster.nodes[turn++ % 3].gateway, where, { authorization: `Bearer ${c.secret ?? red}`, 'x-quorate-session': session, ...c.headers }, { ...body, ...c.more });
    assert.equal(response.status, 200, response.text);
    return response;
  };
  const one = async (session, c) => await send(session, c) && reportOf(cluster, `session=${session}`, 1);
  // Sends every turn of the job.
  const play = async (session, c) => {
    for (let n = 0; n <= c.steps.length; n++) await send(session, { ...c, steps: c.steps.slice(0, n) });
    return reportOf(cluster, `session=${session}`, c.steps.length + 1, { turns: true });
  };
  const get = (token, query) => fetch(`http://127.0.0.1:${cluster.nodes[0].admin}/admin/v1/usage/parts?${query}`, { headers: { authorization: `Bearer ${token}` } });

  before(async () => {
    [cluster, simulator] = await Promise.all([Cluster.start({ nodes: 2 }), Simulator.start()]);
    simulator.startCaching();
    await cluster.addGateway('g1');
    await cluster.ready();
    await allFeatures(cluster);
    await cluster.apply(...['red', 'blue'].map((name) => ({ kind: 'team', name, spec: {} })), { kind: 'setting', name: 'self_service', spec: { enabled: true } },
      ...['anthropic', 'openai', 'bedrock', 'openrouter'].map((name) => ({ kind: 'provider', name, spec: { ...simulator.provider(name), discount_percent: 13 } })),
      { kind: 'provider', name: 'gemini', spec: simulator.provider('gemini', { dialect: 'gemini' }) },
      { kind: 'provider', name: 'unpriced', spec: { ...simulator.provider('openai'), behaves_as: undefined, dialect: 'openai' } },
      { kind: 'ratecard', name: 'blue', spec: { match: { team: 'blue' }, markup_percent: 25 } });
    [red, blue] = [(await cluster.key({ team: 'red', can: ['delegate'] })).secret, (await cluster.key({ team: 'blue' })).secret];
    await awaitKey(cluster, blue);
  });
  after(() => { closeConnections(); return Promise.all([cluster.stop(), simulator.stop()]); });

  test('every API has the same parts, and they add up to the recorded cost', () => Promise.all([...Object.entries(MODELS), ['chat', CLAUDE, { stream: true }],
    ['chat', 'bedrock/global.anthropic.claude-sonnet-4-6'], ['messages', MODELS.responses, { stream: true }], ['chat', 'openrouter/anthropic/claude-sonnet-4.6']].map(async ([api, model, more], i) => {
    const c = job({ api, model, more }), report = await play(`api-${i}`, c);
    assert.deepEqual(report.parts.map(({ part }) => part).filter((part) => !part.startsWith('output')).sort(), ['definitions: mcp__git',
      'definitions: mcp__jira', 'definitions: own tools', 'messages', 'system prompt', 'tool results: Bash', 'tool results: mcp__git__log'], `${api} at ${model}`);
    assertNear(partOf(report, 'tool results: Bash').tokens, 2 * c.steps[0].result.length / 4, 0.2);
    assert.deepEqual(report.advice.filter((a) => a.kind !== 'cache_miss').map((a) => [a.name, a.saving_usd]), [['mcp__jira', partOf(report, 'definitions: mcp__jira').cost_usd]]);
    assert.deepEqual(report.turns.map((t) => [t.tokens.results > 0, t.tokens.undivided]), [[false, 0], [true, 0], [true, 0]]);
  })));

  test('following the advice saves what it says', async () => {
    const c = job({ steps: [step('Bash', 8000), ...Array.from({ length: 5 }, () => step('mcp__git__log', 50))] });
    const afresh = (session, change) => { simulator.startCaching(); return play(session, { ...c, ...change }); };
    const first = await afresh('wasteful');
    assert.deepEqual(first.advice.map((a) => [a.kind, a.name]), [['large_results', 'Bash'], ['unused_definitions', 'mcp__jira']]);
    const changes = [{ steps: c.steps.map((s) => ({ ...s, result: s.result.slice(0, 4 * 2000) })) }, { tools: c.tools.filter(({ name }) => !name.includes('jira')) }];
    for (const [i, change] of changes.entries()) assertNear(first.advice[i].saving_usd, first.cost_usd - (await afresh(`thrifty-${i}`, change)).cost_usd, 0.15);
    // This is another job, because a prompt that is repeated after the cache was emptied may count as a miss.
    const brief = job({ steps: [step('Bash', 8000), step('mcp__git__log', 50), step('mcp__jira__create', 5)] });
    assert.deepEqual((await play('brief', brief)).advice, []);
  });

  test('media, reasoning and what cannot be divided have their own rows', async () => {
    const image = { type: 'image', source: { type: 'base64', media_type: 'image/png', data: png(750, 750).toString('base64') } };
    assertNear(partOf(await one('image', job({ steps: [{ name: 'Bash', result: [image] }] })), 'media').tokens, 750, 0.1);
    assert.ok(partOf(await one('reasons', job({ api: 'responses', model: MODELS.responses })), 'output: reasoning').cost_usd > 0);
    const searched = await one('search', job({ more: { tools: [{ type: 'web_search_20250305', name: 'web_search', max_uses: 1 }] } }));
    assert.ok(partOf(searched, 'not divided').cost_usd >= 0.0087 && partOf(searched, 'system prompt'));
    const embedded = await one('embeds', { request: ['/v1/embeddings', { model: 'openai/text-embedding-3-small', input: prose(random, 900) }] });
    assert.deepEqual(embedded.parts.map(({ part }) => part), ['not divided']);
    const short = await one('short', { request: ['/v1/messages', { model: CLAUDE, max_tokens: 1000, messages: [{ role: 'user', content: 'Write a story.' }] }] });
    assert.match(short.parts[0].part, /^output/);
    assert.equal((await one('unpriced', job({ api: 'chat', model: 'unpriced/gpt-4o' }))).unpriced_requests, 1);
    assert.match((await cluster.ctl('usage', '--by', 'part', '--filter', 'session=unpriced')).out, /system prompt +\d+ +unknown/);
  });

  test("Codex's namespaces are servers, and deferred definitions cost nothing", async () => {
    const space = (name, more) => ({ type: 'namespace', name, description: 'Tools.', tools: [{ type: 'function', ...tool('find', 1000), parameters: {}, ...more }] });
    const input = [{ type: 'additional_tools', role: 'developer', tools: [space('mcp__wiki'), space('mcp__late', { defer_loading: true })] }, { role: 'user', content: 'Find it.' },
      { type: 'function_call', call_id: 'a', namespace: 'mcp__git', name: 'find', arguments: '{}' }, { type: 'function_call_output', call_id: 'a', output: 'Found.' }];
    for (const session of ['codex-1', 'codex-2', 'codex-3', 'codex-4']) { // One node remembers the blocks.
      const report = await one(session, job({ api: 'responses', model: 'openai/gpt-6.2-sol', more: { tools: [space('mcp__git'), space('clock')], input } }));
      assert.deepEqual(report.parts.filter(({ name }) => name).map((p) => [p.name, p.unused_sessions]).sort(), [['mcp__git', 0], ['mcp__git__find', undefined], ['mcp__wiki', 1]]);
    }
  });

  test('a session that does not show its calls is no evidence of an unused server', async () => {
    const input = [{ type: 'function_call_output', call_id: 'earlier', output: 'Found.' }];
    for (const report of [await one('kept', job({ api: 'responses', model: MODELS.responses, more: { input } })), await one('single', job({ steps: [] }))]) {
      assert.deepEqual([report.advice, partOf(report, 'definitions: mcp__jira').sessions], [[], undefined]);
    }
  });

  test('a reference loads a deferred definition, and a hosted tool may add to the prompt', async () => {
    const tools = ['mcp__jira__search', 'mcp__wiki__search'].map((name) => ({ ...tool(name, 900), defer_loading: true }));
    const report = await one('loaded', job({ tools: [tool('Search'), ...tools], steps: [{ name: 'Search', result: [{ type: 'tool_reference', tool_name: tools[0].name }] }] }));
    assertNear(partOf(report, 'definitions: mcp__jira').tokens, partOf(report, 'system prompt').tokens, 0.25);
    assert.ok(!partOf(report, 'definitions: mcp__wiki'));
    assert.ok(partOf(await one('fetches', job({ more: { tools: [{ type: 'web_fetch_20250910', name: 'web_fetch' }] } })), 'not divided').tokens > 0);
  });

  test('a large result also ages in turns without calls', async () => {
    const request = APIS.messages(job({ tools: [tool('Bash')], steps: [step('Bash', 5000)] }));
    for (let i = 0; i < 5; i++) request[1].messages.push({ role: 'assistant', content: 'Yes.' }, { role: 'user', content: 'Sure?' });
    await one('chatty', { request });
    assert.equal(JSON.parse((await cluster.ctl('usage', '--by', 'part', '--filter', 'session=chatty', '-o', 'json')).out)[0].advice.kind, 'large_results');
  });

  test('a cost that arrives late keeps its parts, also where no cache is reported', async (t) => {
    const waiting = [];
    let isSlow = true;
    const finish = (r) => r.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ object: 'chat.completion',
      choices: [{ index: 0, message: { content: 'Hi' }, finish_reason: 'stop' }], usage: { prompt_tokens: 5000, completion_tokens: 10 } }));
    const server = http.createServer((q, r) => q.resume().on('end', () => (isSlow && q.url.startsWith('/slow') ? waiting.push(r) : finish(r))));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => { server.close(); server.closeAllConnections(); });
    await cluster.apply(...['slow', 'quick'].flatMap((name) => [{ kind: 'model', name: `${name}/m`, spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 1 } },
      { kind: 'provider', name, spec: { dialect: 'openai', base_url: `http://127.0.0.1:${server.address().port}/${name}`, allow_private: true } }]),
    { kind: 'route', name: 'both', spec: { strategy: 'priority', targets: ['slow', 'quick'].map((provider) => ({ provider, model: 'm' })) } });
    await awaitKey(cluster, (await cluster.key({ team: 'red' })).secret);
    const [node] = cluster.nodes;
    const ask = (session, c, headers, signal) => fetch(`http://127.0.0.1:${node.gateway}/v1/chat/completions`, { method: 'POST', signal,
      headers: { authorization: `Bearer ${red}`, 'x-quorate-session': session, ...headers }, body: JSON.stringify(APIS.chat(job(c))[1]) });
    const drained = async () => /^quorate_upstream_drained_total (\d+)/m.exec(await (await fetch(`http://127.0.0.1:${node.admin}/metrics`)).text())?.[1] ?? '0';

    for (const words of [100, 8000]) { // Another thread reads the larger one.
      const client = new AbortController(), earlier = await drained();
      const left = assert.rejects(ask(`left-${words}`, { model: 'slow/m', steps: [step('Bash', words)] }, {}, client.signal));
      await cluster.until('the provider has the request', async () => waiting.length > 0);
      client.abort();
      await left;
      await cluster.until('the client has left', async () => await drained() !== earlier);
      finish(waiting.pop());
      const report = await reportOf(cluster, `session=left-${words}`, 1);
      assert.ok(partOf(report, 'tool results: Bash') && !partOf(report, 'not divided'));
    }
    let seconds = 0; // On a slow machine, the second target can time out too.
    for (let isOutlived = false; !isOutlived;) {
      assert.ok(++seconds < 10);
      const response = await ask(`outlived-${seconds}`, { model: 'both' }, { 'x-litellm-timeout': String(seconds) });
      await response.text();
      isOutlived = response.ok;
    }
    isSlow = false;
    waiting.forEach(finish);
    const report = await reportOf(cluster, `session=outlived-${seconds}`, 1);
    assert.equal(sumOf(report.parts.filter(({ kind }) => kind !== 'undivided')), pico('0.00501'));
    assert.deepEqual([partOf(report, 'definitions: mcp__jira').unused_sessions, report.advice], [1, []], 'one request does not show that a server is not needed');
  });

  test('names are bounded, and erased with their user', async () => {
    const steps = [step(`secret\u001b${'x'.repeat(500)}`, 500), ...Array.from({ length: 200 }, (_, i) => step(`secret${i}`, 5)), step('mcp__jira__search', 5)];
    const report = await one('many', job({ steps, headers: { 'x-quorate-user': 'ada' } }));
    assert.deepEqual([report.parts.filter(({ name }) => name).length, report.advice], [33, []]);
    assert.ok(partOf(report, `tool results: secret?${'x'.repeat(73)}`) && partOf(report, 'tool results: (other)'));
    assert.deepEqual((await cluster.admin('POST', 'query', { filter: 'text~secret' })).items, [], 'a search would reveal the bytes of our cost');
    assert.equal((await cluster.ctl('erase', 'user', 'ada', '--team', 'red')).code, 0);
    assert.doesNotMatch(JSON.stringify(await cluster.admin('GET', 'usage/parts')), /secret/);
  });

  test('a customer sees only their own parts, of the amount charged', async () => {
    const ours = await play('sold', job({ secret: blue })), developer = await cluster.developer('blue');
    await cluster.caughtUp();
    for (const token of [blue, developer]) {
      const theirs = await (await get(token, 'group=team&turns=true')).json();
      assert.deepEqual([theirs.groups.map((g) => g.team), sumOf(theirs.parts), sumOf(theirs.turns)], [['blue'], pico(theirs.cost_usd), pico(theirs.cost_usd)]);
      for (const part of theirs.parts) assertNear(part.cost_usd, partOf(ours, part.part).cost_usd * 1.25 / 0.87, 1e-6);
      assertNear(theirs.advice[0].saving_usd, ours.advice[0].saving_usd * 1.25 / 0.87, 1e-6);
    }
    for (const query of ['group=client_ip', 'group=team,team', 'measures=count', 'from=records', 'limit=0', 'turns=maybe', 'since=soon']) assert.equal((await get(blue, query)).status, 400, query);
    assert.equal((await get(blue, 'filter=input~a')).status, 403);
  });

  test('quoratectl shows parts, advice and turns', async () => {
    const usage = async (by, filter, ...more) => (await cluster.ctl('usage', '--by', by, '--filter', filter, ...more)).out;
    assert.match(await usage('part', 'session=(wasteful,brief)'), /^PART +TOKENS +ESTIMATED USD +%\ntool results: Bash [^]*mcp__jira was never called in 1 of 2 sessions\.\n.* saved about 0\.\d+ USD\.\n.* team=red,session=wasteful/);
    const rows = JSON.parse(await usage('session,part,day', 'team=red,session=api-*', '-o', 'json'));
    assert.deepEqual([new Set(rows.map((row) => row.session)).size, sumOf(rows)], [8, pico((await reportOf(cluster, 'session=api-*', 24)).cost_usd)]);
    assert.equal((await usage('turn', 'session=wasteful', '-o', 'csv')).trim().split('\n').length, 8);
  });

  test('a run prints its own three largest parts, but only on a terminal', async () => {
    fs.writeFileSync(path.join(cluster.dir, 'turn.json'), JSON.stringify(APIS.messages(job({ steps: [step('Read', 3000)] }))[1]));
    const argv = [path.join(path.dirname(binary), 'quoratectl'), 'run', '--budget', '2', '--', 'sh', '-c', `
      curl -sf "$OPENAI_BASE_URL/messages" -H "x-api-key: $OPENAI_API_KEY" -d @turn.json &&
      while curl -s "$OPENAI_BASE_URL/quorate/keys/self/parts" -H "x-api-key: $OPENAI_API_KEY" | grep -qF '"parts":[]'; do sleep 0.1; done`];
    const run = (...words) => promisify(execFile)(words[0], words.slice(1), { cwd: cluster.dir,
      env: { PATH: '/usr/bin:/bin', HOME: cluster.dir, TMPDIR: cluster.dir, QUORATE_GATEWAYS: cluster.gatewayUrl(cluster.nodes[0]), QUORATE_KEY: red } });
    assert.match((await run('python3', '-c', ON_TERMINAL, ...argv)).stdout,
      /largest parts are about: tool results: Read \(0\.\d+ USD\), system prompt \(.*\), definitions: mcp__jira \(/);
    assert.doesNotMatch((await run(...argv)).stderr, /parts/);
  });

  test("reports of one team take turns, and only a key's ancestors get one", async () => {
    const keys = `${cluster.gatewayUrl(cluster.nodes[0])}/v1/quorate/keys`, as = (secret) => ({ headers: { authorization: `Bearer ${secret}` } });
    const create = async () => (await fetch(keys, { ...as(red), method: 'POST', body: '{"amount":"1"}' })).json();
    const [child, sibling] = [await create(), await create()];
    const statuses = await Promise.all([blue, sibling.key, child.key, ...Array(12).fill(red)].map(async (secret) => (await fetch(`${keys}/${child.id}/parts`, as(secret))).status));
    assert.deepEqual(statuses, [404, 404, ...Array(13).fill(200)]);
    assert.equal((await fetch(`${keys}/${child.id}/parts?since=1d`, as(red))).status, 400);
  });
});
