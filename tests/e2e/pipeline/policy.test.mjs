// Tests guardrails, fallbacks, timeouts and the cache in combination. policy-random.test.mjs adds random configurations.
import assert from 'node:assert';
import test from 'node:test';
import { fails, says, targets } from '../lib/targets.mjs';

const list = (names) => names.map((name) => (name.includes('/') ? { provider: name.split('/')[0], model: name.split('/')[1] } : { route: name }));
const route = (name, first, fallbacks = [], spec = {}) => ({ kind: 'route', name,
  spec: { strategy: 'priority', targets: list(first), ...(fallbacks.length > 0 && { fallbacks: list(fallbacks) }), ...spec } });
const guardrail = (name, match, check, spec = {}) => ({ kind: 'guardrail', name, spec: { match, checks: [check], ...spec } });
const portkey = (config) => ({ 'x-portkey-config': JSON.stringify(config) });
const litellm = { 'x-litellm-tags': 'a' };
const echo = says((q) => JSON.parse(q.raw).messages.at(-1).content[0].text);
const event = (delta, finish = null) => `data: ${JSON.stringify({ id: 'c', object: 'chat.completion.chunk', choices: [{ index: 0, delta, finish_reason: finish }] })}\n\n`;
const apis = ['chat', 'messages', 'responses', 'gemini'];

// Opens a stream, and then sends `piece` every 50 ms until the connection closes or `count` have been sent.
const drips = (piece, count = Infinity) => (res) => {
  let sent = 0;
  res.writeHead(200, { 'content-type': 'text/event-stream' });
  const timer = setInterval(() => (sent++ < count ? res.write(piece) : res.end(`${event({}, 'stop')}data: [DONE]\n\n`)), 50);
  res.on('close', () => clearInterval(timer));
};

async function gate(t, w) {
  const { cluster, provider, ask } = w;
  const text = 'Write to anna@corp.test';

  await t.test('each target gets the request as its own guardrails leave it', async () => {
    await cluster.apply(provider('cloud', (res, q) => (q.raw.includes('"down"') ? fails(503) : echo)(res, q)), provider('local', echo),
      route('cloud-first', ['cloud/down', 'local/m']), guardrail('cloud-pii', { provider: 'cloud' }, { type: 'pii', action: 'redact', restore: true }));
    const r = await ask('cloud-first', { text });
    assert.deepEqual(r.seen.map((q) => [q.provider, q.raw.includes('anna@')]), [['cloud', false], ['local', true]]);
    for (const stream of [false, true]) {
      const restored = await ask('cloud/m', { text, stream });
      assert.deepEqual([restored.text, restored.seen[0].raw.includes('anna@')], [text, false]);
    }
  });

  await t.test('a blocked target is skipped, and the reply is used only when none is left', async () => {
    await cluster.apply(provider('picky', echo), route('picky-first', ['picky/a', 'picky/b'], ['local/m']), route('picky-only', ['picky/a', 'picky/b']),
      guardrail('picky', { provider: 'picky' }, { type: 'list', words: ['secret'] }, { answer: 'Not here.', on: ['input', 'output'] }));
    const moved = await ask('picky-first', { text: 'a secret' });
    assert.deepEqual([moved.tried, moved.text], ['local', 'a secret']);
    for (const api of apis) {
      const r = await ask('picky-only', { text: 'a secret', api, stream: true });
      assert.deepEqual([r.tried, r.text], ['', 'Not here.'], api);
    }
  });

  await t.test('a judge for a target is asked once, and its own provider\'s guardrails apply to it', async () => {
    await cluster.apply(provider('judged', echo), provider('judge', says('yes')), route('judged', ['judged/a', 'judged/b']),
      guardrail('judged', { provider: 'judged' }, { type: 'judge', model: 'judge/m', question: 'Is it rude?' }),
      guardrail('judge-pii', { provider: 'judge' }, { type: 'pii', action: 'redact' }));
    const r = await ask('judged', { text });
    assert.deepEqual([r.status, r.tried, r.seen[0].raw.includes('anna@')], [403, 'judge', false]);
  });

  await t.test('what a service redacts reaches neither a judge nor the semantic cache\'s model', async () => {
    const analyzer = provider('analyzer', (res, q) => fails(200, [...JSON.parse(q.raw).text.matchAll(/Zelda/g)]
      .map((m) => ({ entity_type: 'PERSON', start: m.index, end: m.index + 5, score: 0.9 })))(res));
    const names = { type: 'webhook', format: 'presidio', provider: 'analyzer', action: 'redact' };
    await cluster.apply(analyzer, provider('named', echo), provider('arbiter', says((q) => (q.raw.includes('rude') ? 'yes' : 'no'))),
      provider('embedder', fails(200, { data: [{ index: 0, embedding: [1, 0] }], usage: { prompt_tokens: 1, total_tokens: 1 } })),
      route('similar', ['local/m'], [], { cache: { similar: { embeddings: 'embedder/e', timeout: '10s' } } }), guardrail('embedder', { provider: 'embedder' }, names),
      guardrail('named', { provider: 'named' }, null, { checks: [{ type: 'judge', model: 'arbiter/m', question: 'Is it bad?' }, names] }));
    const saw = async (model, said) => (await ask(model, { text: said })).seen.filter((q) => q.raw.includes(' is '))
      .map((q) => `${q.provider}${q.raw.includes('Zelda') ? '!' : ''}`).join(' ');
    assert.equal(await saw('named/m', 'Who is Zelda?'), 'analyzer! arbiter named');
    assert.equal(await saw('named/m', 'Zelda is rude'), 'analyzer! arbiter');
    assert.equal(await saw('similar', 'Who is Zelda?'), 'analyzer! embedder local!');

    await cluster.apply(provider('author', echo),
      guardrail('author', { provider: 'author' }, null, { on: ['output'], checks: [{ type: 'judge', model: 'arbiter/m', question: 'Is it bad?' }, names] }));
    for (const stream of [false, true]) {
      const r = await ask('author/m', { text: `Zelda streams: ${stream}`, stream });
      assert.equal(r.seen.map((q) => `${q.provider}${q.raw.includes('Zelda') ? '!' : ''}`).join(' '), 'author! analyzer! arbiter');
      assert.match(r.text, /^<PERSON_\w+> streams/);
    }
    assert.equal((await ask('author/m', { text: 'Zelda was rude' })).status, 403);
  });

  await t.test('tool calls, results and documents that are objects are checked under every key', async () => {
    await cluster.apply(provider('loose', says('ok')), guardrail('loose', { provider: 'loose' }, { type: 'pii', action: 'redact' }));
    const image = { type: 'image_url', image_url: { url: 'data:image/png;base64,AA/4111111111111111/A' } };
    const result = (content) => ({ messages: [{ role: 'tool', tool_call_id: 'c', content }] });
    const call = { id: 'c', type: 'function', function: { name: 'f', arguments: { name: text } } };
    for (const body of [result({ data: [text] }), result([{ type: 'customer', name: text }]), { documents: [{ id: 'd', data: { text } }] },
      { messages: [{ role: 'assistant', tool_calls: [call] }, ...result('done').messages] }]) {
      assert.match((await ask('loose/m', { body })).seen[0].raw, /Write to <EMAIL_/, JSON.stringify(body));
    }
    assert.ok((await ask('loose/m', { body: result([image]) })).seen[0].raw.includes(image.image_url.url));
  });

  await t.test('near the end of a budget, a key moves only to models that it may use', async () => {
    await cluster.apply(provider('thrifty', says('ok')), provider('frugal', says('ok')), route('saver', ['thrifty/m', 'frugal/m']), { kind: 'team', name: 'poor', spec: {} },
      { kind: 'budget', name: 'poor', spec: { match: { team: 'poor' }, unit: 'requests', limit: 100, window: { every: 'once' }, near_end: { at: 1, route: 'saver' } } });
    const by = async (key) => (await ask('local/m', { key })).tried;
    const free = await w.key({ team: 'poor' });
    await cluster.until('the budget is near its end', async () => await by(free) === 'thrifty');
    for (const [also, want] of [[[], 'local'], [['saver'], 'thrifty'], [['frugal/*'], 'frugal']]) {
      assert.equal(await by(await w.key({ team: 'poor', models: ['local/m', ...also] })), want);
    }
  });

  await t.test('a response is cached under the guardrails of the target that gave it', async () => {
    await cluster.apply(provider('broken', fails(503)), route('mixed', ['broken/m'], ['cloud/m'], { cache: {} }));
    for (const cache of ['miss', 'hit']) {
      const r = await ask('mixed', { text });
      assert.deepEqual([r.cache, r.text], [cache, text]);
    }
  });

  await t.test('the provider\'s own fallbacks need the key\'s permission and pass their guardrails', async () => {
    await cluster.apply(provider('claude', says('ok'), 'messages'), guardrail('second', { model: 'claude/second' }, { type: 'pii', action: 'redact' }));
    const options = { api: 'messages', text, body: { fallbacks: [{ model: 'second' }] } };
    const r = await ask('claude/first', options);
    assert.deepEqual([r.status, r.seen[0].raw.includes('anna@'), r.seen[0].raw.includes('"fallbacks"')], [200, false, true]);
    const refused = await ask('claude/first', { ...options, key: await w.key({ team: 'a', models: ['claude/first'] }) });
    assert.deepEqual([refused.status, refused.tried], [403, '']);
  });

  await t.test('required labels hold for a provider that the request pins', async () => {
    await cluster.apply(provider('sealed', says('ok'), 'chat', { labels: ['zdr'], paths: ['/v1/*'] }), provider('open', says('ok'), 'chat', { paths: ['/v1/*'] }));
    const key = await w.key({ team: 'a', require_targets: ['zdr'] });
    const post = (name) => fetch(`${w.url}/${name}/v1/anything`, { method: 'POST', headers: { authorization: `Bearer ${key}` }, body: '{}' });
    assert.equal((await post('sealed')).status, 200);
    assert.match(await (await post('open')).text(), /lacks the label zdr/);
  });

  await t.test('a route\'s budget counts it as a client\'s fallback too', async () => {
    await cluster.apply({ kind: 'budget', name: 'dear', spec: { match: { model: 'dear-route', team: 'a' }, unit: 'requests', limit: 1, window: { every: 'day' } } },
      route('dear-route', ['local/m']));
    const send = () => ask('broken/other', { headers: litellm, body: { fallbacks: ['dear-route'] } });
    assert.deepEqual([(await send()).status, (await send()).status], [200, 429]);
  });
}

async function fallbacks(t, { cluster, provider, ask }) {
  await cluster.apply(...['d1', 'd2', 'd3', 'd4'].map((name) => provider(name, fails(503))), provider('spare', says('spare')), provider('big', says('big')),
    provider('invalid', fails(400)), provider('long', fails(400, { error: { code: 'context_length_exceeded', message: 'too long' } })));

  await t.test('retries are counted apart from fallbacks, within the total of attempts', async () => {
    await cluster.apply(route('pair', ['d3/b', 'd4/b', 'd1/b'], [], { retries: { max: 1 } }), route('none', ['d1/a', 'd2/a'], ['d3/a', 'spare/m'], { retries: { max: 0 } }),
      route('nested', ['d2/b'], ['pair', 'spare/m'], { retries: { max: 0 } }), route('capped', ['d1/c'], ['d2/c', 'spare/m'], { retries: { attempts: 2 } }));
    assert.equal((await ask('none')).tried, 'd1 d3 spare');
    assert.equal((await ask('nested')).tried, 'd2 d3 d4 spare');
    assert.equal((await ask('capped')).tried, 'd1 d2');
    assert.equal((await ask('d1/d', { headers: litellm, body: { num_retries: 0, fallbacks: ['d2/d', 'spare/m'] } })).tried, 'd1 d2 spare');
  });

  await t.test('the context overflows of SGLang and llama.cpp lead to a larger model', async () => {
    const errors = [{ object: 'error', message: 'The input (9000 tokens) is longer than the model\'s context length (8192 tokens).', type: 'BadRequestError', code: 400 },
      { error: { code: 400, message: 'the request exceeds the available context size, try increasing it', type: 'exceed_context_size_error' } }];
    await cluster.apply(provider('small', (res) => fails(400, errors.pop())(res)), route('grows', ['small/s'], ['big/b']));
    assert.deepEqual([(await ask('grows')).text, (await ask('grows')).text], ['big', 'big']);
  });

  await t.test('LiteLLM\'s kinds of fallbacks', async () => {
    const send = async (model, body, api) => (await ask(model, { headers: litellm, body, api })).tried;
    const both = { context_window_fallbacks: ['big/m'], fallbacks: ['spare/m'] };
    for (const api of apis) assert.equal(await send('long/m', both, api), 'long big', api);
    assert.equal(await send('d1/e', both), 'd1 spare');
    assert.equal(await send('invalid/m', both), 'invalid spare');
    assert.equal(await send('d1/f', { fallbacks: [{ other: ['big/m'] }, { 'd1/f': ['spare/m'] }] }), 'd1 spare');
    assert.equal(await send('none', { disable_fallbacks: true, num_retries: 0 }), 'd1');
  });

  await t.test('Portkey\'s on_status_codes decide whether the next target is tried', async () => {
    const send = (first, strategy) => ask('m', { headers: portkey({ strategy: { mode: 'fallback', ...strategy }, targets: [first, 'spare'].map((p) => ({ override_params: { model: `@${p}/g` } })) }) });
    assert.equal((await send('invalid', {})).text, 'spare');
    assert.equal((await send('d1', { on_status_codes: [429, 503] })).text, 'spare');
    const stays = await send('d1', { on_status_codes: [429] });
    assert.deepEqual([stays.status, stays.tried], [503, 'd1']);
  });

  await t.test('each of Portkey\'s nested strategies has its own on_status_codes', async () => {
    const group = (codes, ...members) => ({ strategy: { mode: 'fallback', on_status_codes: codes },
      targets: members.map((m) => (typeof m === 'string' ? { override_params: { model: `@${m}/h` } } : m)) });
    const send = async (config) => (await ask('m', { headers: portkey(config) })).tried;
    assert.equal(await send(group(undefined, group([429], 'invalid', 'big'), 'spare')), 'invalid spare');
    assert.equal(await send(group([429], group(undefined, 'invalid', 'big'), 'spare')), 'invalid big');
    assert.equal(await send(group([503], group([400], 'invalid', 'd2'), 'spare')), 'invalid d2 spare');
    assert.equal(await send(group([400], 'unknown', group([400], 'invalid', 'd3', 'big'), 'spare')), 'invalid d3');
  });
}

async function timeouts(t, w) {
  const { cluster, provider, ask } = w;
  await cluster.apply(provider('queued', drips(': queued\n\n')), provider('silent', () => {}), provider('flowing', drips(event({ content: '.' }), 50)));

  await t.test('keep-alives do not reset the time to the first token, which does not limit the rest', async () => {
    const limit = { timeouts: { first_token: '2s' } };
    await cluster.apply(route('waits', ['queued/m'], ['spare/m'], limit), route('outer', ['waits']), route('flows', ['flowing/m'], ['spare/m'], limit));
    const all = await Promise.all(['waits', 'outer', 'flows'].map((name) => ask(name, { stream: true })));
    assert.deepEqual(all.map((r) => r.text), ['spare', 'spare', '.'.repeat(50)]);
  });

  await t.test('other gateways\' timeouts limit one attempt, and do not count against the provider', async () => {
    await cluster.apply(route('mute', ['silent/m'], ['spare/m']));
    const limits = [{ 'x-portkey-request-timeout': '2000' }, { 'cf-aig-request-timeout': '2000' }, { 'x-litellm-timeout': '2.0' }];
    const all = await Promise.all([ask('flowing/m', { stream: true, headers: limits[0] }),
      ...limits.flatMap((headers) => [false, true].map((stream) => ask('mute', { headers, stream })))]);
    assert.deepEqual(all.map((r) => r.text), ['.'.repeat(50), ...Array(6).fill('spare')]);
    assert.match((await cluster.ctl('route', 'explain', 'mute', '--team', 'a')).out, /silent\/m +1: by priority\n/); // Five failures would put it last.
  });

  await t.test('a provider\'s keep-alives reach the client without waiting for the gateway\'s own', async () => {
    await cluster.apply(provider('slow', drips(': queued\n\n', 24))); // It ends before limits.quiet.
    assert.match((await ask('slow/m', { stream: true })).raw, /^(: waiting\n)+: queued/);
  });
}

async function cache(t, { cluster, provider, ask }) {
  let next = says('fine');
  await cluster.apply(provider('kept', (res, q) => next(res, q)), route('kept', ['kept/m'], [], { cache: {} }), route('mine', ['kept/m'], [], { cache: { scope: 'user' } }));

  await t.test('every name for a user or a namespace separates responses', async () => {
    const long = 'u'.repeat(200);
    const ways = [['mine', (u) => ({ body: { user: u } })], ['mine', (u) => ({ api: 'responses', body: { safety_identifier: u } })],
      ['mine', (u) => ({ api: 'messages', body: { metadata: { user_id: long + u } } })], ['mine', (u) => ({ headers: { 'helicone-user-id': long + u } })],
      ['mine', (u) => ({ headers: { 'x-quorate-user': 'app', 'x-portkey-metadata': `{"_user":"${u}"}` } })],
      ['mine', (u) => ({ headers: litellm, body: { metadata: { user_id: u.charCodeAt(0) } } })],
      ...['x-portkey-cache-namespace', 'helicone-cache-seed', 'cf-aig-cache-key'].map((name) => ['kept', (u) => ({ headers: { [name]: u } })]),
      ...apis.map((api) => ['kept', (u) => ({ api, body: { cache: { namespace: u } } })])];
    for (const [i, [name, way]] of ways.entries()) {
      const got = [];
      for (const user of 'aba') got.push((await ask(name, { text: `scope ${i}`, ...way(user) })).cache);
      assert.deepEqual(got, ['miss', 'miss', 'hit'], JSON.stringify(way('a')));
    }
  });

  await t.test('every bypass works in every API', async () => {
    const ways = [['refresh', { body: { cache: { 'no-cache': true } } }], ['bypass', { body: { cache: { 'no-store': true } } }], ['bypass', { body: { caching: false } }],
      ['refresh', { body: { cache: { 's-maxage': 0 } } }], ['hit', { body: { cache: { 's-maxage': 600 } } }], ['bypass', { headers: { 'cf-aig-skip-cache': 'true' } }],
      ['bypass', { headers: { 'cf-aig-cache-ttl': '0' } }], ['bypass', { headers: { 'helicone-cache-enabled': 'false' } }], ['refresh', { headers: { 'x-portkey-cache-force-refresh': 'True' } }]];
    for (const api of apis) {
      assert.equal((await ask('kept', { api, text: 'bypass' })).cache, 'miss');
      for (const [want, way] of ways) {
        const r = await ask('kept', { api, text: 'bypass', ...way });
        assert.deepEqual([r.cache, r.text, r.seen.some((q) => q.raw.includes('"cach'))], [want, 'fine', false], `${api} ${JSON.stringify(way)}`);
      }
    }
  });

  await t.test('empty and filtered responses are not stored', async () => {
    const responses = [says(''), says(' \n'), says('', { thoughts: 'hm', end: 'length' }), says('I', { end: 'refused' })];
    for (const api of apis) {
      for (const stream of [false, true]) {
        const got = [];
        for (next of [...responses, says('fine'), says('fine')]) got.push((await ask('kept', { api, stream, text: 'empty' })).cache);
        assert.deepEqual(got, ['miss', 'miss', 'miss', 'miss', 'miss', 'hit'], `${api} ${stream}`);
      }
    }
  });
}

test('policy holds on every path', { timeout: 120000 }, async (t) => {
  const w = await targets(t);
  for (const part of [gate, fallbacks, timeouts, cache]) await part(t, w);
});
