// A healthy vendor of four APIs whose model reasons and writes as much as a plan says, within the request's output limit.
// It keeps its own bill, and counts four bytes of a request as a token.
//
// A plan is {id, thinks, writes, text, calls, waitMs, pace, breaks, status}. `thinks` and `writes` are tokens, `calls` are
// [{name, input}], and `pace` is tokens a second. With `calls`, the tokens that it writes are in the last of them.
import { once } from 'node:events';
import http from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { refusesList } from './provider.mjs';
import { data, event } from './vendors/apis/wire.mjs';

export const PRICES = { input: 8, output: 40 }; // USD for a million tokens.
const OUTPUT_MAX = 128000, TOKENS_PER_PIECE = 500, REAL_PACE_MAX = 1000;
const PATHS = Object.entries({ chat: /\/chat\/completions$/, responses: /\/responses$/, messages: /\/messages$/, gemini: /enerateContent$/ });

// The vendor finds this in a prompt.
export const promptFor = (plan) => `PLAN ${Buffer.from(JSON.stringify(plan)).toString('hex')}`;
const planIn = (text) => JSON.parse(Buffer.from(/PLAN ([0-9a-f]+)/.exec(text)?.[1] ?? '7b7d', 'hex'));

// A few bytes stand for many tokens, except at a real pace, where that would be a trickle.
function piecesOf(word, tokens, pace = Infinity) {
  const [size, filler] = pace < REAL_PACE_MAX ? [50, 'abc '.repeat(47)] : [TOKENS_PER_PIECE, ''];
  return Array.from({ length: Math.ceil(tokens / size) }, (_, i) => `${word} ${i}. ${filler}`);
}

function turnOf(plan, limit) {
  const { thinks = 0, writes = 5, text = 'The end.', calls = [], pace } = plan;
  const reasoning = Math.min(thinks, limit), output = Math.min(writes, limit - reasoning), isCut = reasoning + output < thinks + writes;
  const written = calls.map(({ name, input }, i) => ({ name, input, json: JSON.stringify(input), isCut: isCut && i === calls.length - 1 }));
  if (written.at(-1)?.isCut) Object.assign(written.at(-1), { input: {}, json: written.at(-1).json.slice(0, -3) });
  return { reasoning, output, isCut, thoughts: piecesOf('Thought', reasoning, pace), calls: output > 0 ? written : [],
    texts: calls.length > 0 || output === 0 ? [] : [...piecesOf('Part', output, pace), ...isCut ? [] : [text]] };
}

// Each returns the whole response, and the events of its stream.
const APIS = {
  chat(t) {
    const head = { id: `chatcmpl-${t.number}`, created: 1, model: t.model }, finish_reason = t.isCut ? 'length' : t.calls.length ? 'tool_calls' : 'stop';
    const usage = { prompt_tokens: t.input, completion_tokens: t.reasoning + t.output, total_tokens: t.input + t.reasoning + t.output };
    const tool_calls = t.calls.map(({ name, json }, index) => ({ index, id: `call_${t.number}_${index}`, type: 'function', function: { name, arguments: json } }));
    const chunk = (more) => data({ ...head, object: 'chat.completion.chunk', ...more });
    const delta = (value, reason = null) => chunk({ choices: [{ index: 0, delta: value, finish_reason: reason }] });
    const message = { role: 'assistant', content: t.texts.join(''), reasoning_content: t.thoughts.join(''), ...t.calls.length && { tool_calls } };
    return [{ ...head, object: 'chat.completion', usage, choices: [{ index: 0, message, finish_reason }] },
      [delta({ role: 'assistant', content: '' }), ...t.thoughts.map((reasoning_content) => delta({ reasoning_content })),
        ...t.texts.map((content) => delta({ content })), ...tool_calls.map((call) => delta({ tool_calls: [call] })),
        delta({}, finish_reason), chunk({ choices: [], usage }), 'data: [DONE]\n\n']];
  },

  messages(t) {
    const blocks = [
      t.thoughts.length && [{ type: 'thinking', thinking: t.thoughts.join(''), signature: 'c2lnbmVk' }, { thinking: '', signature: '' },
        [...t.thoughts.map((thinking) => ({ type: 'thinking_delta', thinking })), { type: 'signature_delta', signature: 'c2lnbmVk' }]],
      t.texts.length && [{ type: 'text', text: t.texts.join('') }, { text: '' }, t.texts.map((text) => ({ type: 'text_delta', text }))],
      ...t.calls.map(({ name, input, json }, i) => [{ type: 'tool_use', id: `toolu_${t.number}_${i}`, name, input }, { input: {} },
        [{ type: 'input_json_delta', partial_json: json }]]),
    ].filter(Boolean);
    const usage = { input_tokens: t.input, output_tokens: t.reasoning + t.output }, stop_reason = t.isCut ? 'max_tokens' : t.calls.length ? 'tool_use' : 'end_turn';
    const message = { id: `msg_${t.number}`, type: 'message', role: 'assistant', model: t.model, content: blocks.map(([block]) => block), stop_reason, stop_sequence: null, usage };
    return [message, [{ type: 'message_start', message: { ...message, content: [], stop_reason: null, usage: { ...usage, output_tokens: 1 } } },
      ...blocks.flatMap(([block, empty, deltas], index) => [{ type: 'content_block_start', index, content_block: { ...block, ...empty } },
        ...deltas.map((delta) => ({ type: 'content_block_delta', index, delta })), { type: 'content_block_stop', index }]),
      { type: 'message_delta', delta: { stop_reason, stop_sequence: null }, usage }, { type: 'message_stop' }].map(event)];
  },

  responses(t, body) {
    const status = t.isCut ? 'incomplete' : 'completed';
    const summary = { type: 'summary_text', text: t.thoughts.join('') }, part = { type: 'output_text', text: t.texts.join(''), annotations: [] };
    const partEvents = (list, name, at, whole, deltas) => [{ type: `response.${list}.added`, ...at, part: { ...whole, text: '' } },
      ...deltas.map((delta) => ({ type: `response.${name}.delta`, ...at, delta })), { type: `response.${name}.done`, ...at, text: whole.text },
      { type: `response.${list}.done`, ...at, part: whole }];
    const items = [
      t.thoughts.length && [{ type: 'reasoning', id: `rs_${t.number}`, summary: [summary], encrypted_content: 'c2lnbmVk' }, { summary: [], encrypted_content: undefined },
        partEvents('reasoning_summary_part', 'reasoning_summary_text', { summary_index: 0 }, summary, t.thoughts)],
      t.texts.length && [{ type: 'message', id: `msg_${t.number}`, role: 'assistant', status, content: [part] }, { status: 'in_progress', content: [] },
        partEvents('content_part', 'output_text', { content_index: 0 }, part, t.texts)],
      ...t.calls.map(({ name, json, isCut }, i) => [
        { type: 'function_call', id: `fc_${t.number}_${i}`, call_id: `call_${t.number}_${i}`, name, arguments: json, status: isCut ? 'incomplete' : 'completed' },
        { arguments: '', status: 'in_progress' },
        [{ type: 'response.function_call_arguments.delta', delta: json }, { type: 'response.function_call_arguments.done', arguments: json }]]),
    ].filter(Boolean);
    const output_tokens = t.reasoning + t.output;
    const response = { id: `resp_${t.number}`, object: 'response', created_at: 1, model: t.model, status, store: body.store ?? true, error: null,
      incomplete_details: t.isCut ? { reason: 'max_output_tokens' } : null, output: items.map(([item]) => item),
      usage: { input_tokens: t.input, output_tokens, output_tokens_details: { reasoning_tokens: t.reasoning }, total_tokens: t.input + output_tokens } };
    return [response, [{ type: 'response.created', response: { ...response, status: 'in_progress', incomplete_details: null, output: [], usage: null } },
      ...items.flatMap(([item, empty, events], output_index) => [{ type: 'response.output_item.added', output_index, item: { ...item, ...empty } },
        ...events.map((one) => ({ ...one, item_id: item.id, output_index })), { type: 'response.output_item.done', output_index, item }]),
      { type: `response.${status}`, response }].map((one, sequence_number) => event({ ...one, sequence_number }))];
  },

  gemini(t) { // A call that does not fit is not sent at all.
    const parts = [...t.thoughts.map((text) => ({ text, thought: true })), ...t.texts.map((text) => ({ text })),
      ...t.calls.filter((call) => !call.isCut).map(({ name, input }) => ({ functionCall: { name, args: input } }))];
    const usageMetadata = { promptTokenCount: t.input, thoughtsTokenCount: t.reasoning, candidatesTokenCount: t.output, totalTokenCount: t.input + t.reasoning + t.output };
    const reply = (some, isLast) => ({ responseId: `r${t.number}`, modelVersion: t.model, ...isLast && { usageMetadata },
      candidates: [{ index: 0, content: { role: 'model', parts: some }, ...isLast && { finishReason: t.isCut ? 'MAX_TOKENS' : 'STOP' } }] });
    return [reply(parts, true), [...parts.map((one) => reply([one])), reply([{ text: '' }], true)].map(data)];
  },
};

const sendJson = (r, status, value) => r.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(value));

async function stream(r, events, ms, { breaks, beforeEvent }) {
  r.writeHead(200, { 'content-type': 'text/event-stream' });
  for (const one of breaks ? events.slice(0, events.findIndex((text) => text.includes('Part 1.'))) : events) {
    await beforeEvent?.(one);
    if (r.destroyed) return;
    r.write(one);
    await sleep(ms / events.length);
  }
  if (breaks) r.socket.end();
  else r.end();
}

// The result's `log` has {account, api, id, limit, isCut, usd} for each call. The account is the first part of the path.
// Its `plan` may be replaced, and takes the request's text and its entry of the log. It may add `beforeEvent`, which a stream awaits.
export async function startWritingVendor(t) {
  const vendor = { log: [], plan: planIn, prices: () => PRICES, open: 0 };
  vendor.bill = (account) => vendor.log.filter((entry) => entry.account === account).reduce((usd, entry) => usd + entry.usd, 0);

  async function serve(q, r) {
    const path = q.url.split('?')[0], api = PATHS.find(([, pattern]) => pattern.test(path))?.[0], text = await readText(q).catch(() => '');
    const input = Math.ceil(text.length / 4);
    if (/tokens$/i.test(path)) return sendJson(r, 200, { input_tokens: input, totalTokens: input });
    if (!api || !text) return sendJson(r, 404, { error: { message: 'Not found.' } });
    const body = JSON.parse(text), model = body.model ?? /models\/(.*):/.exec(path)[1];
    const limit = body.max_tokens ?? body.max_completion_tokens ?? body.max_output_tokens ?? body.generationConfig?.maxOutputTokens ?? OUTPUT_MAX;
    const entry = { account: path.split('/')[1], api, limit, usd: 0 }, number = vendor.log.push(entry), plan = await vendor.plan(text, entry, planIn(text));
    entry.id = plan.id;
    if (plan.status) return sendJson(r, plan.status, { type: 'error', error: { type: 'api_error', message: 'The plan refuses it.' } });
    const turn = { ...turnOf(plan, limit), number, model, input }, tokens = turn.reasoning + turn.output, price = vendor.prices(model);
    const [whole, events] = APIS[api](turn, body), ms = 1000 * tokens / (plan.pace ?? 1e6);
    Object.assign(entry, { isCut: turn.isCut, usd: (input * price.input + (plan.breaks ? TOKENS_PER_PIECE : tokens) * price.output) / 1e6 });
    await sleep(plan.waitMs ?? 0);
    if (body.stream || path.includes(':stream')) return stream(r, events, ms, plan);
    await sleep(ms);
    return sendJson(r, 200, whole);
  }

  const server = http.createServer({ keepAliveTimeout: 0, requestTimeout: 0 }, (q, r) => {
    if (refusesList(q, r)) return;
    vendor.open++;
    serve(q, r).finally(() => vendor.open--);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => { server.close(); server.closeAllConnections(); });
  vendor.url = (account) => `http://127.0.0.1:${server.address().port}/${account}`;

  // Returns a provider that speaks @api, and its model.
  vendor.resources = (name, api, model = 'm') => [
    { kind: 'provider', name, spec: { reasoning_bounded: true, ...{
      chat: { dialect: 'openai', responses: false, base_url: `${vendor.url(name)}/v1` },
      responses: { dialect: 'openai', responses: true, base_url: `${vendor.url(name)}/v1` },
      messages: { dialect: 'anthropic', base_url: vendor.url(name) },
      gemini: { dialect: 'gemini', base_url: `${vendor.url(name)}/v1beta` },
    }[api] } },
    { kind: 'model', name: `${name}/${model}`,
      spec: { input_usd_per_mtok: PRICES.input, output_usd_per_mtok: PRICES.output, max_input_tokens: 1000000, max_output_tokens: OUTPUT_MAX } }];
  return vendor;
}
