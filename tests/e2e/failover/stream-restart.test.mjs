// Streams that fail after their commit point: one that has shown only reasoning is restarted, a stalled one is ended, and the repeat
// of a broken one goes elsewhere. The vendors behind the edge refuse a history that the real ones would (lib/strict).
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import net from 'node:net';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { ABANDONED, breakingEdge, ENDINGS, errorEvent, stall, VISIBLE } from '../lib/broken-streams.mjs';
import { allFeatures } from '../lib/children.mjs';
import { world } from '../lib/provider.mjs';
import { python } from '../lib/python.mjs';
import { keyIsKnown } from '../lib/records.mjs';
import { eventsOf } from '../lib/replay.mjs';
import { schemaFaults } from '../lib/schemas/check.mjs';
import { event } from '../lib/strict/check.mjs';
import { clients } from '../lib/strict/clients.mjs';
import { strictVendors } from '../lib/strict/vendors.mjs';

const HOSTS = { chat: ['deepseek', 'deepseek-reasoner'], responses: ['openai', 'gpt-5-codex'], messages: ['anthropic', 'claude-opus-5-5'], gemini: ['gemini', 'gemini-3.5-flash'] };
const APIS = Object.keys(HOSTS), ANSWER = 'Forty-two.';
const CONVERSATION = { system: [], tools: [{ name: 'look', schema: { type: 'object', properties: { at: { type: 'string' } } } }], settings: { limit: 4000 } };
const closes = ENDINGS['a closed connection'];

// Each streams a request with the official SDK, and returns what its accumulator makes of that, in the form of a whole response.
const ACCUMULATORS = {
  chat: (url, apiKey, fetch, body) => new OpenAI({ baseURL: `${url}/v1`, apiKey, fetch, maxRetries: 0 }).chat.completions.stream(body).finalChatCompletion(),
  responses: (url, apiKey, fetch, body) => new OpenAI({ baseURL: `${url}/v1`, apiKey, fetch, maxRetries: 0 }).responses.stream(body).finalResponse(),
  messages: (baseURL, apiKey, fetch, body) => new Anthropic({ baseURL, apiKey, fetch, maxRetries: 0 }).messages.stream(body).finalMessage(),
  async gemini(baseUrl, apiKey, fetch, { contents, tools, model }) {
    const chat = new GoogleGenAI({ apiKey, httpOptions: { baseUrl, fetch } }).chats.create({ model, config: { tools } });
    await Array.fromAsync(await chat.sendMessageStream({ message: contents[0].parts }));
    return chat.getHistory(true).slice(1).map((content) => ({ candidates: [{ content }] }));
  },
};

// The events of one stream have one opening, one id, and consecutive numbers.
const CHECKS = {
  chat(events) {
    assert.equal(new Set(events.map((e) => e.id)).size, 1);
    assert.equal(events.filter((e) => e.choices[0]?.delta.role).length, 1);
  },
  gemini: (events) => assert.equal(new Set(events.map((e) => e.responseId)).size, 1),
  messages(events) {
    const marks = events.filter((e) => /_(start|stop)$/.test(e.type)).map((e) => `${e.type}${e.index ?? ''}`);
    const blocks = Array.from({ length: marks.length / 2 - 1 }, (_, i) => [`content_block_start${i}`, `content_block_stop${i}`]);
    assert.deepEqual(marks, ['message_start', ...blocks.flat(), 'message_stop']);
    const { usage } = events.find((e) => e.type === 'message_delta');
    assert.deepEqual([usage.input_tokens, usage.cache_read_input_tokens], [9, 0], 'the prompt is counted once');
  },
  responses(events) {
    const { output, id } = events.at(-1).response, items = (type) => events.filter((e) => e.type === `response.output_item.${type}`);
    assert.deepEqual(events.map((e) => e.sequence_number), [...events.keys()]);
    assert.deepEqual(events.filter((e) => e.type === 'response.created').map((e) => e.response.id), [id]);
    assert.deepEqual(items('done').map((e) => e.item), output);
    assert.deepEqual(items('added').map((e) => [e.output_index, e.item.id]), output.map((item, i) => [i, item.id]));
    assert.equal(new Set(output.map((item) => item.id)).size, output.length);
    assert.ok(events.every((e) => !e.item_id || e.item_id === output[e.output_index].id));
    assert.deepEqual(output[0].summary, [{ type: 'summary_text', text: ABANDONED }]);
  },
};

// A stream of which the gateway has written only a part cannot be held to the schemas, so it takes another port (lib/schemas/watch.mjs).
async function unwatched(t, port) {
  const sockets = new Set(), server = net.createServer((client) => {
    const gateway = net.connect(port, '127.0.0.1');
    for (const [from, to] of [[client, gateway], [gateway, client]]) {
      sockets.add(from);
      from.setNoDelay().on('error', () => to.end()).pipe(to);
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => { server.close(); for (const socket of sockets) socket.destroy(); });
  return `http://127.0.0.1:${server.address().port}`;
}

test('streams that break', { timeout: 600000 }, async (t) => {
  const vendors = await strictVendors(t), edge = await breakingEdge(t, vendors.url), { cluster, secret } = await world(t, {}, { nodes: 3 });
  const urls = await Promise.all(cluster.nodes.map((n) => unwatched(t, n.gateway)));
  await allFeatures(cluster);
  await keyIsKnown(cluster, secret);
  let routes = 0;

  // Returns the name of a new route to providers of its own, so that no test sees the health of another. NAME-0 has only the first.
  async function route(...apis) {
    const name = `r${++routes}`, targets = apis.map((api, i) => ({ provider: `${name}-${i}`, model: HOSTS[api][1] }));
    await cluster.apply(...apis.flatMap((api, i) => {
      const spec = vendors.providers[HOSTS[api][0]];
      return [{ kind: 'provider', name: `${name}-${i}`, spec: { ...spec, allow_private: true, base_url: spec.base_url.replace(vendors.url, edge.url), headers: { 'x-host': `${i}` } } },
        { kind: 'route', name: `${name}-${i}`, spec: { targets: [targets[i]] } }];
    }), { kind: 'route', name, spec: { targets: targets.slice(0, 1), fallbacks: apis.length > 1 ? targets.slice(1) : undefined } });
    await cluster.caughtUp();
    vendors.play = () => ({ text: ANSWER, calls: [] });
    edge.calls.length = vendors.log.length = 0;
    return name;
  }

  // A change follows what the nodes have sent each other before.
  const linksAreFlushed = () => cluster.apply({ kind: 'team', name: `later-${routes}`, spec: {} }).then(() => cluster.caughtUp());

  // The next calls get these faults, and later ones are served.
  function plan(...faults) { edge.fault = ({ isProbe }) => !isProbe && faults.shift(); }
  const hosts = () => edge.calls.map((call) => Number(call.headers['x-host']));
  const question = (api, text = 'What is it?') => clients[api].turn({ role: 'user', parts: [{ text }] });
  const refusals = () => vendors.log.map((e) => e.refusal).filter(Boolean);
  const recordOf = (id) => cluster.until('the request is logged', async () => (await cluster.admin('POST', 'query', { from: 'requests', filter: `id=${id}` })).items[0]);

  // Resolves to what the client has got, however the stream ends. `onText` sees it as it grows.
  async function send(api, model, { history = question(api), stream = true, more, headers, node = 0, key = secret, onText = () => {} } = {}) {
    const [path, body] = clients[api].request(CONVERSATION, history, { model, stream, reasoning: true });
    const response = await fetch(urls[node] + path, { method: 'POST', body: JSON.stringify({ ...body, ...more }),
      headers: { 'authorization': `Bearer ${key}`, 'anthropic-version': '2023-06-01', ...headers } });
    let text = '';
    try {
      for await (const piece of response.body.pipeThrough(new TextDecoderStream())) onText(text += piece);
    } catch { /* The gateway aborts a stream after its error event. */ }
    const events = eventsOf(text), failed = !response.ok || events.some((e) => e.error || e.type === 'error');
    return { text, events, failed, id: response.headers.get('x-request-id'), said: !failed && clients[api].read(stream ? events : JSON.parse(text)) };
  }

  // Returns a fault that ends the stream only when the client has seen `words`, and the `onText` for that client.
  function afterSeeing(words, ending, after = 'reasoning') {
    const { promise, resolve } = Promise.withResolvers();
    return [{ after, ending: (res, api) => promise.then(() => ending(res, api)) }, (text) => { if (text.includes(words)) resolve(); }];
  }

  for (const [i, api] of APIS.entries()) {
    await t.test(`the SDK of ${api} accepts a restarted stream between any two APIs, and either vendor its next five turns`, async () => {
      for (const [j, [first, second]] of APIS.flatMap((x) => APIS.map((y) => [x, y])).entries()) {
        const [how, ending] = Object.entries(ENDINGS)[(i + j) % 3], model = await route(first, second), client = clients[api], history = question(api);
        const [fault, onText] = afterSeeing('this', ending);
        let text = '';
        const tee = async (...args) => {
          const response = await fetch(...args), decoder = new TextDecoder();
          return new Response(response.body.pipeThrough(new TransformStream({ transform(piece, out) { onText(text += decoder.decode(piece, { stream: true })); out.enqueue(piece); } })), response);
        };
        try {
          plan(fault);
          vendors.play = () => ({ text: ANSWER, calls: [{ name: 'look', args: { at: 'it' } }] });
          const whole = await ACCUMULATORS[api](urls[j % 3], secret, tee, { ...client.request(CONVERSATION, history, { model, stream: true, reasoning: true })[1], model });
          CHECKS[api](eventsOf(text));
          if (first !== api && second !== api) assert.deepEqual(schemaFaults(api, text), []);
          assert.deepEqual(hosts(), [0, 1]);
          assert.deepEqual([client.read(whole).text, client.read(whole).calls.map((c) => c.args)], [ANSWER, [{ at: 'it' }]]);

          let said = client.read(eventsOf(text));
          assert.ok(JSON.stringify(said.entries).includes('Perhaps'), 'the history has the abandoned reasoning');
          for (let turn = 0; turn < 5; turn++) {
            history.push(...said.entries, ...client.turn({ role: 'user', parts: [], results: said.calls.map((c) => ({ ...c, parts: [{ text: 'Seen.' }] })) }));
            const next = await send(api, `${model}-${(j + turn) % 2}`, { history });
            assert.ok(!next.failed, next.text);
            said = next.said;
          }
          assert.deepEqual(refusals(), []);
        } catch (cause) {
          throw new Error(`from ${first} to ${second}, after ${how}: ${cause.message}\n${text}`, { cause });
        }
      }
    });
  }

  await t.test("OpenAI's SDK for Python accepts a restarted stream", { skip: !python('openai') && "OpenAI's Python SDK is not installed" }, async () => {
    const models = [await route('chat', 'chat'), await route('responses', 'responses'), await route('messages', 'responses')];
    edge.fault = ({ headers, isProbe }) => !isProbe && headers['x-host'] === '0' && { after: 'reasoning', ending: closes };
    const { stdout } = await promisify(execFile)(python('openai'), [`${import.meta.dirname}/../lib/accumulate.py`, urls[0], secret, ...models]);
    assert.deepEqual([JSON.parse(stdout), hosts()], [models.map(() => ['assistant', ANSWER, ANSWER]), models.flatMap(() => [0, 1, 0, 1])]);
  });

  await t.test('an interaction is restarted, and can be continued', async () => {
    const model = await route('messages', 'chat'), { interactions } = new GoogleGenAI({ apiKey: secret, httpOptions: { baseUrl: urls[0] } });
    plan({ after: 'reasoning', ending: closes });
    const events = await Array.fromAsync(await interactions.create({ model, input: 'What is it?', stream: true }));
    assert.equal(events.map((e) => (e.delta?.type === 'text' ? e.delta.text : '')).join(''), ANSWER);
    await interactions.create({ model, input: 'And then?', previous_interaction_id: events[0].interaction.id });
    assert.match(JSON.stringify(edge.calls.at(-1).body), /What is it.*Forty-two.*And then/);
    assert.deepEqual([hosts(), refusals()], [[0, 1, 0], []]);
  });

  await t.test('the cache never serves the abandoned reasoning', async () => {
    const model = await route('chat', 'chat');
    await cluster.apply({ kind: 'route', name: model, spec: { ...(await cluster.admin('GET', `routes/${model}`)).spec, cache: { tools: true } } });
    await cluster.caughtUp();
    plan({ after: 'reasoning', ending: closes });
    const [restarted, repeated] = [await send('chat', model), await send('chat', model)];
    assert.deepEqual([restarted, repeated].map(({ said, text }) => [said.text, text.includes('Perhaps')]), [[ANSWER, true], [ANSWER, false]]);
  });

  await t.test('an error that comes with the first reasoning fails over too', async () => {
    for (const api of APIS) {
      const model = await route(api, api);
      plan({ after: 'reasoning', ending: ENDINGS['an error event'] });
      assert.equal((await send(api, model)).said.text, ANSWER);
    }
  });

  await t.test('each response has its own reservation, and the record shows both', async () => {
    await cluster.apply({ kind: 'team', name: 'payer', spec: {} }, { kind: 'budget', name: 'payer', spec: { match: { team: 'payer' }, unit: 'usd', limit: 5, window: { every: 'once' } } });
    const { secret: key } = await cluster.key({ team: 'payer' }), model = await route('messages', 'messages');
    await keyIsKnown(cluster, key);
    const [fault, onText] = afterSeeing('this', closes);
    plan(fault);
    const { said, id } = await send('messages', model, { key, onText }), record = await recordOf(id);
    assert.equal(said.text, ANSWER);
    assert.deepEqual([record.status, record.attempts, record.provider, record.error, record.repeated], [200, 2, `${model}-1`, false, true], JSON.stringify(record));
    // The broken call may have run up to its limit of 4,000 tokens, at 20 USD for a million.
    const { spent } = await cluster.until('both are settled', async () => {
      const status = await cluster.admin('GET', 'budgets/payer/status');
      return Number(status.spent) >= 0.08 && status;
    });
    assert.ok(Number(spent) < 0.1, spent);
  });

  const KEPT = {
    'after visible text': { after: 'text', words: VISIBLE },
    'without another target': { apis: ['messages'] },
    "after a content filter's block": { ending: (res) => res.end(errorEvent('messages', 'Output blocked by content filtering policy', 'invalid_request_error')) },
    'after a refusal': { ending: (res) => res.end(event({ type: 'message_delta', delta: { stop_reason: 'refusal' }, usage: { output_tokens: 5 } })) },
    'with a hosted tool that acts': { more: { tools: [{ type: 'code_execution_20250825', name: 'code_execution' }] } },
    'in a conversation that the provider keeps': { apis: ['responses', 'responses'], more: { conversation: 'conv_1' } },
  };
  for (const [name, { apis = ['messages', 'messages'], after, words = 'this', ending = closes, more }] of Object.entries(KEPT)) {
    await t.test(`the error stays ${name}`, async () => {
      const model = await route(...apis), [fault, onText] = afterSeeing(words, ending, after);
      plan(fault);
      const { failed, text } = await send(apis[0], model, { more, onText });
      assert.ok(failed && text.includes(words), text);
      assert.deepEqual(hosts(), [0]);
    });
  }

  await t.test('a stream is restarted once, and a later error continues its numbers', async () => {
    const model = await route('responses', 'messages', 'chat');
    plan({ after: 'reasoning', ending: closes }, { after: 'reasoning', ending: closes });
    const { events, text } = await send('responses', model);
    assert.deepEqual(hosts(), [0, 1]);
    assert.deepEqual([events.at(-1).type, events.at(-1).response.id], ['response.failed', events[0].response.id], text);
    assert.deepEqual(events.map((e) => e.sequence_number), [...events.keys()]);
  });

  await t.test('a stored response is found under the id that its client got, on any node', async () => {
    for (const [first, second] of [['messages', 'chat'], ['messages', 'responses'], ['responses', 'messages'], ['responses', 'responses']]) {
      const model = await route(first, second), isAtProvider = first === 'responses' && second === 'responses';
      plan({ after: 'reasoning', ending: closes });
      const { events, said, text } = await send('responses', model, { more: { store: undefined } }), { id } = events[0].response;
      assert.deepEqual([said.text, events.at(-1).response.id], [ANSWER, id], text);
      const stored = isAtProvider && eventsOf(vendors.log.findLast((e) => JSON.stringify(e.body).includes('What is it')).answer)[0].response.id;
      await linksAreFlushed();
      for (const node of [0, 1, 2]) {
        await send('responses', `${model}-1`, { node, history: question('responses', 'And then?'), more: { previous_response_id: id } });
        const { body } = edge.calls.at(-1);
        if (isAtProvider) assert.equal(body.previous_response_id, stored);
        else assert.match(JSON.stringify(body), /What is it.*Forty-two.*And then/);
      }
      assert.deepEqual(refusals(), []);
      for (const method of isAtProvider ? ['GET', 'DELETE'] : ['DELETE']) {
        await cluster.until(`${method} finds it`, async () => (await fetch(`${urls[0]}/v1/responses/${id}`, { method, headers: { authorization: `Bearer ${secret}` } })).ok, 10000);
      }
      assert.deepEqual(edge.lookups.splice(0), isAtProvider ? ['GET', 'DELETE'].map((method) => `1 ${method} ${stored}`) : []);
      if (!isAtProvider) assert.match((await send('responses', model, { more: { previous_response_id: id } })).text, /previous_response_not_found/);
    }
  });

  await t.test("a guardrail's own answer continues a restarted stream", async () => {
    const model = await route('messages', 'messages');
    await cluster.apply({ kind: 'guardrail', name: model, spec: { match: { provider: `${model}-1` }, on: ['input'], answer: 'No.', checks: [{ type: 'regex', deny: ['What'] }] } });
    await cluster.caughtUp();
    plan({ after: 'reasoning', ending: closes });
    const { events, said } = await send('messages', model);
    assert.deepEqual([said.text, events.filter((e) => e.type.endsWith('_start')).map((e) => e.index)], ['No.', [undefined, 0, 1]]);
  });

  await t.test("a broken request's repeat prefers another target, on any node and also unstreamed", async () => {
    for (const [i, ending] of Object.values(ENDINGS).entries()) {
      const model = await route('messages', 'chat'), history = question('messages', `Question ${i}`);
      plan({ after: 'text', ending });
      assert.ok((await send('messages', model, { history })).failed);
      await linksAreFlushed();
      for (const asked of [question('messages', 'Another question'), history]) assert.ok(!(await send('messages', model, { history: asked, node: i, stream: i !== 1 })).failed);
      assert.deepEqual(hosts(), [0, 0, 1]);
    }
  });

  await t.test("a stall ends at the client's read timeout, with a restart if it has seen only reasoning", async () => {
    const headers = { 'x-stainless-read-timeout': '0.5' }, model = await route('chat', 'chat');
    plan({ after: 'reasoning', ending: stall });
    assert.equal((await send('chat', model, { headers })).said.text, ANSWER);
    plan({ after: 'text', ending: stall });
    const { events } = await send('chat', model, { headers });
    assert.deepEqual([events.at(-1).error.type, events.at(-1).error.message], ['server_error', "The provider's stream has stalled."]);
  });

  await t.test("keep-alives end at the client's read timeout if no target sends anything", async () => {
    for (const fallback of [{ after: 'nothing', ending: stall }, { after: 'nothing', ending: closes }]) {
      const model = await route('chat', 'chat');
      await cluster.apply({ kind: 'route', name: model, spec: { ...(await cluster.admin('GET', `routes/${model}`)).spec, hedge: 'any' } });
      await cluster.caughtUp();
      edge.fault = ({ headers, isProbe }) => !isProbe && (headers['x-host'] === '0' ? { after: 'nothing', ending: stall } : fallback);
      assert.ok((await send('chat', model, { headers: { 'x-stainless-read-timeout': '4' } })).failed);
    }
  });

  await t.test('a pause that the client would outwait ends nothing', async () => {
    const finish = (res) => res.end(`${event({ choices: [{ index: 0, delta: {}, finish_reason: 'stop' }] })}data: [DONE]\n\n`);
    const pauses = [
      // The timeout of the SDKs for Node covers only the head.
      [{ 'x-stainless-timeout': '1' }, (res) => sleep(4000).then(() => finish(res))],
      [{ 'x-stainless-read-timeout': '3' }, async (res) => {
        for (let i = 0; i < 30; i++) await sleep(200).then(() => res.write(': ping\n\n'));
        finish(res);
      }]];
    for (const [headers, ending] of pauses) {
      const model = await route('chat', 'chat');
      plan({ after: 'text', ending });
      assert.equal((await send('chat', model, { headers })).said.text, VISIBLE);
    }
  });

  await t.test('a stall ends once its target is ejected', async () => {
    const model = await route('messages', 'chat');
    for (let i = 0; i < 20; i++) await send('messages', model); // The node learns what is usual.
    edge.fault = ({ headers, body }) => headers['x-host'] === '0' && { after: JSON.stringify(body).includes('Think') ? 'reasoning' : 'text', ending: stall };
    const [thought, spoke] = await Promise.all(['Think', 'Speak'].map((text) => send('messages', model, { history: question('messages', text) })));
    assert.equal(thought.said.text, ANSWER);
    assert.equal(spoke.events.at(-1).error.type, 'api_error');
  });
});
