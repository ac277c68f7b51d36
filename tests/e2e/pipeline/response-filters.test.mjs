// What guardrails, the cache, stored responses and records make of a provider's response.
import assert from 'node:assert';
import test from 'node:test';
import { metric } from '../lib/chat.mjs';
import { dialects } from '../lib/dialects.mjs';
import { assemble, assertSameResponse, clients, eventsOf, modelOf, quietGuardrail, replayWorld, withoutIds } from '../lib/replay.mjs';

const usage = { input: 1200, cached: 200, output: 50 };
const mail = 'anna.berg@mail.de';
const masked = (text) => text.replace(/<EMAIL_[0-9a-f]{8}>/g, '<EMAIL>');
const pieces = (text) => text.match(/.{1,4}/gs);

const sse = (events, named) => ({ type: 'text/event-stream',
  body: events.map((e) => `${named ? `event: ${e.type}\n` : ''}data: ${JSON.stringify(e)}\n\n`).join('') });
const chatStream = (deltas, more = () => ({})) => sse([...deltas.map((delta) => ({ delta, finish_reason: null, ...more(delta) })), { delta: {}, finish_reason: 'stop' }]
  .map((choice) => ({ id: 'c', model: 'm', created: 1, object: 'chat.completion.chunk', choices: [{ index: 0, ...choice }] })));
const responsesStream = (events, named = true) => {
  const response = { id: 'resp_1', object: 'response', model: 'm', output: [], usage: { input_tokens: 1, output_tokens: 1 } };
  return sse([{ type: 'response.created', response }, ...events, { type: 'response.completed', response: { ...response, status: 'completed' } }]
    .map((e, n) => ({ sequence_number: n, ...e })), named);
};
const block = (start, deltas) => sse([{ type: 'message_start', message: { id: 'm', usage: { input_tokens: 1, output_tokens: 1 } } },
  { type: 'content_block_start', index: 0, content_block: start }, ...deltas.map((delta) => ({ type: 'content_block_delta', index: 0, delta })),
  { type: 'content_block_stop', index: 0 }, { type: 'message_delta', delta: { stop_reason: 'end_turn' }, usage: { output_tokens: 1 } },
  { type: 'message_stop' }], true);
const geminiStream = (parts, more) => sse(parts.map((part, i) =>
  ({ candidates: [{ ...(i % 2 ? { index: 0 } : {}), content: { role: 'model', parts: [{ ...part, ...more }] }, ...(i === parts.length - 1 ? { finishReason: 'STOP' } : {}) }] })));
const textAt = { output_index: 0, content_index: 0 };

// Each entry has a dialect, and makes a stream from the fragments of one text.
const streams = {
  'a citation with content of its own': ['chat', (p) => chatStream([
    { annotations: [{ type: 'url_citation', url_citation: { title: 'Tides', content: 'Updated every Monday' } }] }, ...p.map((content) => ({ content }))])],
  'results of a hosted tool': ['chat', (p) => chatStream(p.map((content) =>
    ({ content, executed_tools: [{ index: 0, arguments: 'tides', search_results: { results: [{ content: 'High water' }] } }] })))],
  'parts that turn into a string': ['chat', (p) => chatStream(p.map((text, i) => ({ content: i < 5 ? [{ type: 'text', text }] : text })))],
  'reasoning in two members, with a signature in its last event': ['chat', (p) => chatStream(p.map((text, i) =>
    ({ reasoning: text, reasoning_details: [{ type: 'reasoning.text', index: 0, text, ...(i === p.length - 1 ? { signature: 'sig' } : {}) }] })))],
  'thinking blocks': ['chat', (p) => chatStream(p.map((thinking) => ({ reasoning_text: thinking, thinking_blocks: [{ type: 'thinking', thinking }] })))],
  'two tool calls at once': ['chat', (p) => chatStream(p.flatMap((text) => [0, 1].map((index) => ({ tool_calls: [{ index, function: { arguments: text } }] }))))],
  'log probabilities': ['chat', (p) => chatStream(p.map((content) => ({ content })), (d) => ({ logprobs: { content: [{ token: d.content, logprob: -0.5 }] } }))],
  'log probabilities after reasoning without them': ['chat', (p) => chatStream([{ reasoning_content: 'So answer' }, ...p.map((content) => ({ content }))],
    (d) => ({ logprobs: d.content ? { content: [{ token: d.content, logprob: -0.5 }] } : null }))],
  'a new item_id in every event': ['responses', (p) => responsesStream(p.map((delta, i) => ({ type: 'response.output_text.delta', ...textAt, item_id: `msg_${i}`, delta })))],
  'calls that have only an item_id': ['responses', (p) => responsesStream(p.flatMap((delta) =>
    ['a', 'b'].map((id) => ({ type: `response.${id === 'a' ? 'function' : 'mcp'}_call_arguments.delta`, item_id: id, delta }))))],
  'unnamed events whose text looks like a type': ['responses', (p) => responsesStream(p.map((delta) =>
    ({ item_id: 'a.done', delta, ...textAt, type: 'response.output_text.delta' })), false)],
  'log probabilities in numbered events': ['responses', (p) => responsesStream([{ type: 'response.reasoning_text.delta', output_index: 1, delta: 'Hm' },
    { type: 'response.reasoning_text.done', output_index: 1, text: 'Hm' },
    ...p.map((delta) => ({ type: 'response.output_text.delta', ...textAt, delta, logprobs: [{ token: delta, logprob: -1 }] }))])],
  'the output of a shell': ['responses', (p) => responsesStream(p.map((text) =>
    ({ type: 'response.shell_call_output_content.delta', output_index: 0, delta: { stdout: text, stderr: text } })))],
  'a text that starts in its block': ['messages', (p) => block({ type: 'text', text: p[0] }, [
    { type: 'citations_delta', citation: { cited_text: 'Monday', text: 'Tides' } }, ...p.slice(1).map((text) => ({ type: 'text_delta', text }))])],
  thinking: ['messages', (p) => block({ type: 'thinking', thinking: '' }, p.map((thinking) => ({ type: 'thinking_delta', thinking })))],
  'the input of a tool': ['messages', (p) => block({ type: 'tool_use', id: 't', name: 'f', input: {} }, p.map((json) => ({ type: 'input_json_delta', partial_json: json })))],
  'a candidate whose index is sometimes omitted': ['gemini', (p) => geminiStream(p.map((text) => ({ text })))],
  thoughts: ['gemini', (p) => geminiStream(p.map((text) => ({ text })), { thought: true })],
};

function seeded(seed) {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return state / 2 ** 32;
  };
}

// Writes `v` with random escapes, member order and white space. Tool arguments keep their order, which reaches the client as text.
function respell(v, random, space, ordered = false) {
  const gap = () => (random() < 0.3 ? space[Math.floor(random() * space.length)] : '');
  if (typeof v === 'string') {
    const share = [0, 0.2, 1][Math.floor(random() * 3)];
    const escape = (c) => c.split('').map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`).join('');
    return `"${[...v].map((c) => (random() < share ? escape(c) : JSON.stringify(c).slice(1, -1))).join('')}"`;
  }
  if (v === null || typeof v !== 'object') return JSON.stringify(v);
  if (Array.isArray(v)) return `[${gap()}${v.map((item) => respell(item, random, space, ordered) + gap()).join(`,${gap()}`)}]`;
  const members = Object.entries(v).map((member) => [ordered ? 0 : random(), ...member]).sort((a, b) => a[0] - b[0]);
  return `{${gap()}${members.map(([, k, item]) =>
    `${respell(k, random, space)}${gap()}:${gap()}${respell(item, random, space, ordered || k === 'args' || k === 'input')}${gap()}`).join(`,${gap()}`)}}`;
}

function respellResponse({ type, body }, random) {
  if (type === 'application/json') return { type, body: respell(JSON.parse(body), random, [' ', '\n', '\t', '\r\n']) };
  return { type, body: body.replace(/^data: (\{.*\})/gm, (_, json) => `data: ${respell(JSON.parse(json), random, [' ', '\t', '\ndata: '])}`) };
}

test('filters on responses', { timeout: 300000 }, async (t) => {
  const recorded = { record_content: true };
  const { cluster, script, send, ask, recordOf } = await replayWorld(t, { plain: recorded, guarded: recorded, restored: recorded, served: recorded }, (base) => [
    quietGuardrail('guarded'),
    { kind: 'guardrail', name: 'restored', spec: { match: { team: 'restored' }, on: ['input', 'output'], checks: [{ type: 'pii', action: 'redact', restore: true }] } },
    { kind: 'guardrail', name: 'served', spec: { match: { team: 'served' }, on: ['output'], checks: [{ type: 'webhook', url: `${base}/check`, timeout: '60s' }] } }]);
  const answer = (provider, a, stream) => dialects[provider].answer({ end: 'stop', usage, ...a }, stream);
  const count = (name) => metric(cluster, cluster.nodes[0], name);

  for (const [name, [dialect, write]] of Object.entries(streams)) {
    await t.test(`${dialect}, ${name}: a clean text is unchanged, and a split value is found`, async () => {
      script.next = write(pieces('The tables are at https://tides.example/harbour, as always'));
      assertSameResponse(await ask('guarded', dialect, modelOf(dialect), true), await ask('plain', dialect, modelOf(dialect), true), true);
      script.next = write(pieces(`Please write to ${mail} today`));
      const { text } = await ask('guarded', dialect, modelOf(dialect), true);
      const values = Object.values(assemble(text).values).map((value) => masked(value).replaceAll('|', ''));
      assert.ok(values.includes('Please write to <EMAIL> today'), text);
      assert.doesNotMatch(values.join(), /anna|berg|mail\./);
    });
  }

  await t.test('log probabilities that follow their text do not reveal it', async () => {
    const fragments = pieces(mail);
    script.next = chatStream(fragments.flatMap((content) => [{ content }, {}]), (d) => (d.content ? {} : { logprobs: { content: [{ token: fragments.shift() }] } }));
    assert.doesNotMatch((await ask('guarded', 'chat', 'chat/m', true)).text, /"token":"[^"]/);
  });

  await t.test('a text at an unknown path is checked as a whole value', async () => {
    script.next = chatStream([{ content: 'Hi', annotations: [{ url_citation: { content: `Ask ${mail}` } }] }]);
    const [event] = eventsOf((await ask('guarded', 'chat', 'chat/m', true)).text);
    assert.equal(masked(event.choices[0].delta.annotations[0].url_citation.content), 'Ask <EMAIL>');
  });

  await t.test('a JSON response loses its log probabilities only if it is redacted', async () => {
    for (const provider of ['chat', 'responses', 'gemini']) {
      script.next = answer(provider, { text: 'Fine', odds: [-1, -2, -3, -4] }, false);
      assert.equal((await ask('guarded', provider, modelOf(provider), false)).text, script.next.body);
      script.next = answer(provider, { text: mail, odds: [-1, -2, -3, -4] }, false);
      assert.doesNotMatch((await ask('guarded', provider, modelOf(provider), false)).text, /"token":"[^"]/);
    }
  });

  // The provider repeats the placeholder of the request, and adds an address of its own.
  const echo = (provider, stream) => (res) => {
    const { type, body } = answer(provider, { text: `${/<EMAIL_\w+>/.exec(script.asked.at(-1))[0]} knows bob@mail.de well` }, stream);
    res.writeHead(200, { 'content-type': type }).end(body);
  };

  await t.test('records hold the redacted response, without restored values', async () => {
    for (const client of clients) for (const provider of [client, 'bedrock']) for (const stream of [false, true]) {
      script.next = echo(provider, stream);
      const r = await ask('restored', client, modelOf(provider), stream, { text: mail });
      assert.equal(masked(dialects[client].decode(r.text, stream).text), `${mail} knows <EMAIL> well`);
      const record = await recordOf(r);
      assert.match(masked(JSON.stringify(record.output)), /<EMAIL> knows <EMAIL> well/, `${client} from ${provider}`);
      assert.doesNotMatch(JSON.stringify(record), /@mail\.de/);
    }
  });

  // The service replaces a word.
  const withService = (response) => (res, req) => {
    const { type, body } = !req.url.startsWith('/check') ? response : { type: 'application/json',
      body: JSON.stringify({ action: 'GUARDRAIL_INTERVENED', texts: JSON.parse(script.asked.at(-1)).texts.map((text) => text.replace('secret', 'hidden')) }) };
    res.writeHead(200, { 'content-type': type }).end(body);
  };

  await t.test('records hold what a service has rewritten', async () => {
    for (const stream of [false, true]) {
      script.next = withService(answer('chat', { text: 'A secret plan' }, stream));
      const r = await ask('served', 'chat', 'chat/m', stream);
      assert.equal(dialects.chat.decode(r.text, stream).text, 'A hidden plan');
      assert.match(JSON.stringify((await recordOf(r)).output), /A hidden plan/);
    }
  });

  const idOf = (r, stream) => (stream ? eventsOf(r.text).at(-1).response : JSON.parse(r.text)).id;
  // Returns the conversation that a provider gets for the turn after the response `id`.
  const nextTurn = async (team, id) => {
    script.next = answer('chat', { text: 'Bye' }, false);
    const r = await ask(team, 'responses', 'chat/m', false, { more: { previous_response_id: id } });
    assert.equal(r.status, 200, r.text);
    return JSON.parse(script.asked.at(-1)).messages;
  };

  await t.test('a response at the path of OpenRouter is stored', async () => {
    script.next = answer('chat', { text: 'Remember me' }, false);
    const r = await ask('plain', 'responses', 'chat/m', false, { prefix: '/api' });
    assert.equal(JSON.parse(r.text).completed_at !== undefined, true);
    assert.match(JSON.stringify(await nextTurn('plain', idOf(r, false))), /Remember me/);
  });

  await t.test('a stored response holds no restored value', async () => {
    const ids = [];
    for (const stream of [false, true]) {
      script.next = echo('chat', stream);
      ids.push(idOf(await ask('restored', 'responses', 'chat/m', stream, { text: mail }), stream));
    }
    // With the guardrail in place, the next turn would be redacted whatever was stored.
    const guardrail = (team) => ({ kind: 'guardrail', name: 'restored', spec: { match: { team }, on: ['input', 'output'], checks: [{ type: 'pii', action: 'redact', restore: true }] } });
    const applies = async () => { await ask('restored', 'chat', 'chat/m', false, { text: mail }); return !script.asked.at(-1).includes(mail); };
    script.next = answer('chat', { text: 'Fine' }, false);
    await cluster.apply(guardrail('a'));
    await cluster.until('the guardrail no longer applies', async () => !await applies());
    const stored = [];
    for (const id of ids) stored.push((await nextTurn('restored', id)).find((m) => m.role === 'assistant'));
    await cluster.apply(guardrail('restored'));
    await cluster.until('the guardrail applies again', applies);
    for (const message of stored) assert.match(masked(JSON.stringify(message)), /<EMAIL> knows <EMAIL> well/);
  });

  await t.test('a held response is parsed once for all filters, and written only after an edit', async () => {
    const work = async (...args) => {
      const counts = () => Promise.all([count('response_parses_total'), count('response_rewrites_total')]);
      const before = await counts(), r = await ask(...args);
      assert.equal(r.status, 200, r.text);
      return (await counts()).map((n, i) => n - before[i]);
    };
    script.next = answer('chat', { text: 'Fine' }, false);
    assert.deepEqual(await work('plain', 'chat', 'chat/m', false), [0, 0]);
    // A guardrail, the cache, the record and the stored response read it.
    assert.deepEqual(await work('guarded', 'responses', 'cached-chat', false, { text: 'One' }), [1, 0]);
    assert.deepEqual(await work('guarded', 'chat', 'cached-chat', false, { text: 'Two', prefix: '/api' }), [1, 1]);
    script.next = answer('chat', { text: `${mail} and bob@mail.de` }, false);
    assert.deepEqual(await work('guarded', 'responses', 'cached-chat', false, { text: 'Three' }), [1, 1]);
    // The form that is cached and recorded differs from the one that this client gets.
    script.next = echo('chat', false);
    assert.deepEqual(await work('restored', 'responses', 'cached-chat', false, { text: mail, prefix: '/api' }), [1, 2]);
    script.next = withService(answer('chat', { text: 'Fine' }, false));
    assert.deepEqual(await work('served', 'responses', 'cached-chat', false, { text: 'Four' }), [1, 0]);
  });

  await t.test('the cached response is redacted no further if the first client has left', async () => {
    const text = 'Write to jane@example.com now', aborted = await count('client_aborted_total');
    let sendRest;
    const rest = new Promise((ok) => { sendRest = ok; });
    const events = answer('chat', { text: `${'word '.repeat(20)}${text}` }, true).body.split(/(?<=\n\n)/);
    script.next = async (res) => {
      res.writeHead(200, { 'content-type': 'text/event-stream' }).write(events.slice(0, 80).join(''));
      await rest;
      res.end(events.slice(80).join(''));
    };
    const leaving = new AbortController(), question = ['guarded', 'chat', 'cached-chat', true];
    const first = await send(...question, { text: 'Leave', signal: leaving.signal }), second = await send(...question, { text: 'Leave' });
    leaving.abort();
    await cluster.until('the gateway has seen the client leave', async () => await count('client_aborted_total') > aborted);
    sendRest();
    assert.equal(first.status, 200);
    assert.ok(dialects.chat.decode(await second.text(), true).text.endsWith(text));
    const hit = await ask(...question, { text: 'Leave' });
    assert.equal(hit.headers.get('x-quorate-cache'), 'hit');
    assert.ok(dialects.chat.decode(hit.text, true).text.endsWith(text));
  });

  await t.test('the cause of an error is recognized in any spelling', async () => {
    const random = seeded(1);
    for (const [error, expected] of [[{ message: 'Too much', code: 'context_length_exceeded' }, /prompt is too long/], [{ message: 'Bad', code: 'x' }, /"Bad"/]]) {
      for (let i = 0; i < 5; i++) {
        script.next = { status: 400, ...respellResponse({ type: 'application/json', body: JSON.stringify({ error }) }, random) };
        assert.match((await ask('plain', 'messages', 'chat/m', false)).text, expected);
      }
    }
  });

  const seed = Number(process.env.SEED ?? 1), rounds = Number(process.env.SEEDS ?? 1);
  await t.test(`any spelling of a response gives the same results (seed ${seed})`, async () => {
    const random = seeded(seed);
    const answers = [{ text: `Grüße 😀 "from" a/b ${mail}\n`, thoughts: 'Let me see' }, { text: '', calls: [{ name: 'weather', args: { city: mail } }], end: 'calls' },
      { text: 'No', end: 'refused' }, { text: ' ' }];
    let n = 0;
    const results = async (team, client, provider, stream, response) => {
      const question = [team, client, `cached-${provider}`, stream, { text: `Question ${String(n++).padStart(6, '0')}` }];
      script.next = response;
      const r = await ask(...question), again = await ask(...question), record = await recordOf(r);
      assert.ok(Number(record.cost_usd) > 0, JSON.stringify(record));
      const isStored = client === 'responses' && provider !== client && !dialects[client].decode(r.text, stream).calls.length;
      return { status: r.status, client: dialects[client].decode(r.text, stream), cache: again.headers.get('x-quorate-cache'),
        stored: isStored && (await nextTurn(team, idOf(r, stream))).filter((m) => m.role === 'assistant'),
        record: JSON.parse(withoutIds(JSON.stringify(['cost_usd', 'input_tokens', 'output_tokens', 'cached_tokens', 'model', 'code', 'findings', 'output'].map((k) => record[k])))) };
    };
    for (let round = 0; round < rounds; round++) for (const provider of clients) for (const stream of [false, true]) for (const [i, a] of answers.entries()) {
      const client = random() < 0.5 ? provider : clients[Math.floor(random() * clients.length)];
      const team = i === 0 || random() < 0.3 ? 'guarded' : 'plain', usual = answer(provider, a, stream), respelled = respellResponse(usual, random);
      assert.deepStrictEqual(await results(team, client, provider, stream, respelled), await results(team, client, provider, stream, usual));
    }
  });
});
