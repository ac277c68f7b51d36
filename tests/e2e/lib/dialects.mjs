import { frame } from './eventstream.mjs';

// Implements the client and provider sides of each API dialect over one neutral representation. A client encodes a request with
// ask() and decodes the response with decode(). A provider decodes the request with asked() and encodes the response with answer().
//
//   request   {text, image, document, tools, choice, schema, effort, max, history, odds, search}
//   response  {text, calls: [{name, args}], thoughts, end: stop|length|calls|refused, usage: {input, cached, output}, source, odds}
//
// `source` is a citation, {url, title, said}, where `said` is the cited text. `odds` holds each character's log probability.
const png = 'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==';
const pdf = Buffer.from('%PDF-1.4\n%%EOF\n').toString('base64');
const schema = { type: 'object', properties: { city: { type: 'string' } }, required: ['city'], additionalProperties: false };
export const samples = { png, pdf, schema };

const sse = (text) => text.replaceAll('\r\n', '\n').split('\n\n').map((e) => e.split('\n').filter((l) => l.startsWith('data:')).map((l) => l.slice(5).trim()).join('')).filter((d) => d && d !== '[DONE]').map((d) => JSON.parse(d));
const data = (o) => `data: ${JSON.stringify(o)}\n\n`;
const named = (type, o = {}) => `event: ${type}\n${data({ type, ...o })}`;
const flip = (o) => Object.fromEntries(Object.entries(o).map(([k, v]) => [v, k]));

const emptyResult = () => ({ text: '', thoughts: '', calls: [], usage: null, end: null, source: null, odds: [] });
const slice = (text, from, to) => [...text].slice(from, to).join(''); // Counts code points, not UTF-16 units.
const annotation = (a) => {
  const from = [...a.text.split(a.source.said)[0]].length;
  return { start_index: from, end_index: from + [...a.source.said].length, url: a.source.url, title: a.source.title };
};
const readAnnotation = (text, n) => n && { url: n.url, title: n.title, said: slice(text, n.start_index, n.end_index) };
const logprobsOf = (a) => (a.odds ?? []).map((logprob, i) => ({ token: a.text[i], logprob, bytes: [a.text.charCodeAt(i)], top_logprobs: [{ token: a.text[i], logprob, bytes: null }] }));
const readLogprobs = (list) => (list ?? []).map((o) => { if (o.top_logprobs[0].token !== o.token) throw new Error('another token'); return o.logprob; });

const chatEnds = { stop: 'stop', length: 'length', calls: 'tool_calls', refused: 'content_filter' };
const chatUsage = (u) => ({ prompt_tokens: u.input, completion_tokens: u.output, total_tokens: u.input + u.output, prompt_tokens_details: { cached_tokens: u.cached } });
const readChatUsage = (u) => u && { input: u.prompt_tokens, output: u.completion_tokens, cached: u.prompt_tokens_details?.cached_tokens ?? 0 };

const chat = {
  name: 'chat completions',
  dialect: 'openai',
  path: '/v1/chat/completions',
  base: (url) => `${url}/v1`,
  ask(model, q, stream) {
    const content = [{ type: 'text', text: q.text }];
    if (q.image) content.push({ type: 'image_url', image_url: { url: `data:image/png;base64,${png}` } });
    if (q.document) content.push({ type: 'file', file: { filename: 'a.pdf', file_data: `data:application/pdf;base64,${pdf}` } });
    const messages = [{ role: 'system', content: 'Be brief.' }, { role: 'user', content }];
    for (const h of q.history ?? []) {
      messages.push({ role: 'assistant', content: null, tool_calls: h.calls.map((c, i) => ({ id: `call_${i}`, type: 'function', function: { name: c.name, arguments: JSON.stringify(c.args) } })) });
      h.calls.forEach((c, i) => messages.push({ role: 'tool', tool_call_id: `call_${i}`, content: c.result }));
    }
    const body = { model, messages, stream, ...(stream ? { stream_options: { include_usage: true } } : {}) };
    if (q.tools) body.tools = [{ type: 'function', function: { name: 'weather', parameters: schema } }];
    if (q.schema) body.response_format = { type: 'json_schema', json_schema: { name: 'place', strict: true, schema } };
    if (q.effort) body.reasoning_effort = q.effort;
    if (q.max) body.max_completion_tokens = q.max;
    if (q.odds) Object.assign(body, { logprobs: true, top_logprobs: 1 });
    if (q.search) body.web_search_options = { user_location: { type: 'approximate', approximate: { city: 'Bern' } } };
    return body;
  },
  decode(text, stream) {
    const out = emptyResult();
    const parts = stream ? sse(text) : [JSON.parse(text)];
    for (const p of parts) {
      out.error ??= p.error?.message;
      out.usage = readChatUsage(p.usage) ?? out.usage;
      const c = p.choices?.[0];
      const m = c?.delta ?? c?.message ?? {};
      out.text += m.content ?? '';
      out.thoughts += m.reasoning_content ?? '';
      out.odds.push(...readLogprobs(c?.logprobs?.content));
      out.source ??= readAnnotation(out.text, m.annotations?.[0]?.url_citation);
      for (const [i, call] of (m.tool_calls ?? []).entries()) {
        const at = call.index ?? i;
        out.calls[at] ??= { name: '', args: '' };
        out.calls[at].name += call.function?.name ?? '';
        out.calls[at].args += call.function?.arguments ?? '';
      }
      out.end = flip(chatEnds)[c?.finish_reason] ?? out.end;
    }
    out.calls = out.calls.map((c) => ({ name: c.name, args: JSON.parse(c.args) }));
    return out;
  },
  // The provider side starts here.
  asked(body) {
    const parts = body.messages.flatMap((m) => (Array.isArray(m.content) ? m.content : [{ type: 'text', text: m.content }]));
    return { stream: !!body.stream, text: parts.map((p) => p.text ?? '').join('\n'), image: parts.some((p) => p.image_url?.url.endsWith(png)), document: parts.some((p) => p.file?.file_data.endsWith(pdf)),
      tools: body.tools?.[0].function.parameters.properties.city !== undefined, schema: body.response_format?.json_schema?.schema.properties.city !== undefined, effort: body.reasoning_effort,
      max: body.max_completion_tokens ?? body.max_tokens, odds: body.logprobs && body.top_logprobs, search: !!body.web_search_options, results: body.messages.filter((m) => m.role === 'tool').map((m) => m.content) };
  },
  answer(a, stream) {
    const head = { id: 'c', created: 0, model: 'm' };
    const calls = a.calls?.map((c, index) => ({ index, id: `call_${index}`, type: 'function', function: { name: c.name, arguments: JSON.stringify(c.args) } }));
    if (!stream) return { type: 'application/json', body: JSON.stringify({ ...head, object: 'chat.completion', choices: [{ index: 0, finish_reason: chatEnds[a.end], ...(a.odds ? { logprobs: { content: logprobsOf(a), refusal: null } } : {}), message: { role: 'assistant', content: a.text || null, ...(a.source ? { annotations: [{ type: 'url_citation', url_citation: annotation(a) }] } : {}), ...(a.thoughts ? { reasoning_content: a.thoughts } : {}), ...(calls ? { tool_calls: calls } : {}) } }], usage: chatUsage(a.usage) }) };
    const chunk = (delta, finish_reason = null, more = {}) => data({ ...head, object: 'chat.completion.chunk', choices: [{ index: 0, delta, finish_reason, ...more }] });
    const odds = logprobsOf(a);
    return { type: 'text/event-stream', body: [chunk({ role: 'assistant', content: '' }), a.thoughts ? chunk({ reasoning_content: a.thoughts }) : '', ...[...(a.text ?? '')].map((t, i) => chunk({ content: t }, null, odds[i] ? { logprobs: { content: [odds[i]], refusal: null } } : {})),
      a.source ? chunk({ annotations: [{ type: 'url_citation', url_citation: annotation(a) }] }) : '', ...(calls ?? []).map((c) => chunk({ tool_calls: [c] })), chunk({}, chatEnds[a.end]), data({ ...head, choices: [], usage: chatUsage(a.usage) }), 'data: [DONE]\n\n'].join('') };
  },
  refusal: (message) => ({ error: { message, type: 'invalid_request_error', code: null, param: null } }),
};

const messageEnds = { stop: 'end_turn', length: 'max_tokens', calls: 'tool_use', refused: 'refusal' };
const messageUsage = (u) => ({ input_tokens: u.input - u.cached, cache_read_input_tokens: u.cached, cache_creation_input_tokens: 0, output_tokens: u.output });
const readMessageUsage = (u) => u && { input: u.input_tokens + u.cache_read_input_tokens + u.cache_creation_input_tokens, cached: u.cache_read_input_tokens, output: u.output_tokens };

const messages = {
  name: 'Messages',
  dialect: 'anthropic',
  path: '/v1/messages',
  base: (url) => url,
  headers: { 'anthropic-version': '2023-06-01' },
  ask(model, q, stream) {
    if (q.odds) return null; // This API has no log probabilities.
    const content = [{ type: 'text', text: q.text }];
    if (q.image) content.push({ type: 'image', source: { type: 'base64', media_type: 'image/png', data: png } });
    if (q.document) content.push({ type: 'document', source: { type: 'base64', media_type: 'application/pdf', data: pdf } });
    const turns = [{ role: 'user', content }];
    for (const h of q.history ?? []) {
      turns.push({ role: 'assistant', content: h.calls.map((c, i) => ({ type: 'tool_use', id: `call_${i}`, name: c.name, input: c.args })) });
      turns.push({ role: 'user', content: h.calls.map((c, i) => ({ type: 'tool_result', tool_use_id: `call_${i}`, content: c.result })) });
    }
    const body = { model, system: 'Be brief.', messages: turns, stream, max_tokens: q.max ?? 500 };
    if (q.tools) body.tools = [{ name: 'weather', input_schema: schema }];
    if (q.effort || q.schema) body.output_config = { ...(q.effort ? { effort: q.effort } : {}), ...(q.schema ? { format: { type: 'json_schema', schema } } : {}) };
    if (q.effort) body.thinking = { type: 'adaptive' };
    if (q.search) body.tools = [{ type: 'web_search_20250305', name: 'web_search', user_location: { type: 'approximate', city: 'Bern' } }];
    return body;
  },
  decode(text, stream) {
    const out = emptyResult();
    const blocks = [];
    if (!stream) {
      const m = JSON.parse(text);
      if (m.error) return { ...out, error: m.error.message };
      blocks.push(...m.content.map((b) => ({ ...b, json: JSON.stringify(b.input) })));
      out.end = flip(messageEnds)[m.stop_reason];
      out.usage = readMessageUsage(m.usage);
    }
    let reported = {}; // Usage fields that message_delta omits keep their values from message_start.
    for (const e of stream ? sse(text) : []) {
      out.error ??= e.error?.message;
      reported = { ...reported, ...e.message?.usage, ...e.usage };
      if (e.type === 'content_block_start') blocks[e.index] = { text: '', thinking: '', json: '', ...e.content_block };
      if (e.delta?.text) blocks[e.index].text += e.delta.text;
      if (e.delta?.thinking) blocks[e.index].thinking += e.delta.thinking;
      if (e.delta?.partial_json) blocks[e.index].json += e.delta.partial_json;
      if (e.delta?.citation) (blocks[e.index].citations ??= []).push(e.delta.citation);
      if (e.type === 'message_delta') Object.assign(out, { end: flip(messageEnds)[e.delta.stop_reason], usage: readMessageUsage(reported) });
    }
    for (const b of blocks) {
      if (b.type === 'text') out.text += b.text;
      if (b.citations?.length > 0) out.source = { url: b.citations[0].url, title: b.citations[0].title }; // It covers the whole block.
      if (b.type === 'thinking') out.thoughts += b.thinking;
      if (b.type === 'tool_use') out.calls.push({ name: b.name, args: JSON.parse(b.json) });
    }
    return out;
  },
  asked(body) {
    const parts = body.messages.flatMap((m) => m.content);
    const textOf = (c) => (typeof c === 'string' ? c : c.map((b) => b.text).join(''));
    return { stream: !!body.stream, text: [{ text: textOf(body.system ?? '') }, ...parts].map((p) => p.text ?? '').join('\n'), image: parts.some((p) => p.type === 'image' && p.source.data === png), document: parts.some((p) => p.type === 'document' && p.source.data === pdf),
      tools: body.tools?.[0].input_schema?.properties.city !== undefined, search: !!body.tools?.some((x) => x.name === 'web_search'), schema: body.output_config?.format?.schema.properties.city !== undefined, effort: body.output_config?.effort,
      max: body.max_tokens, results: parts.filter((p) => p.type === 'tool_result').map((p) => textOf(p.content)) };
  },
  answer(a, stream) {
    const blocks = [...(a.thoughts ? [{ type: 'thinking', thinking: a.thoughts, signature: 'sig' }] : []), ...this.texts(a), ...(a.calls ?? []).map((c, i) => ({ type: 'tool_use', id: `toolu_${i}`, name: c.name, input: c.args }))];
    const head = { id: 'msg', type: 'message', role: 'assistant', model: 'm' };
    if (!stream) return { type: 'application/json', body: JSON.stringify({ ...head, content: blocks, stop_reason: messageEnds[a.end], stop_sequence: null, usage: messageUsage(a.usage) }) };
    const body = [named('message_start', { message: { ...head, content: [], stop_reason: null, usage: { ...messageUsage(a.usage), output_tokens: 1 } } })];
    for (const [index, b] of blocks.entries()) {
      const delta = (d) => body.push(named('content_block_delta', { index, delta: d }));
      body.push(named('content_block_start', { index, content_block: { ...b, ...(b.text ? { text: '' } : {}), ...(b.citations ? { citations: [] } : {}), ...(b.thinking ? { thinking: '', signature: '' } : {}), ...(b.input ? { input: {} } : {}) } }));
      for (const t of b.text ?? '') delta({ type: 'text_delta', text: t });
      for (const citation of b.citations ?? []) delta({ type: 'citations_delta', citation });
      if (b.thinking) delta({ type: 'thinking_delta', thinking: b.thinking });
      if (b.thinking) delta({ type: 'signature_delta', signature: 'sig' });
      if (b.input) delta({ type: 'input_json_delta', partial_json: JSON.stringify(b.input) });
      body.push(named('content_block_stop', { index }));
    }
    body.push(named('message_delta', { delta: { stop_reason: messageEnds[a.end], stop_sequence: null }, usage: { output_tokens: a.usage.output } }), named('message_stop'));
    return { type: 'text/event-stream', body: body.join('') };
  },
  texts(a) {
    if (!a.source) return a.text ? [{ type: 'text', text: a.text }] : [];
    const { url, title, said } = a.source, [before, after] = a.text.split(said);
    const citation = { type: 'web_search_result_location', url, title, cited_text: 'what stands there', encrypted_index: 'Eo8B' };
    return [{ type: 'text', text: before }, { type: 'text', text: said, citations: [citation] }, { type: 'text', text: after }];
  },
  refusal: (message) => ({ type: 'error', error: { type: 'invalid_request_error', message } }),
};

const responseUsage = (u) => ({ input_tokens: u.input, input_tokens_details: { cached_tokens: u.cached }, output_tokens: u.output, output_tokens_details: { reasoning_tokens: 0 }, total_tokens: u.input + u.output });

const responses = {
  name: 'Responses',
  dialect: 'openai',
  spec: { responses: true },
  model: 'gpt-codex', // For other models, chat clients are sent to Chat Completions.
  path: '/v1/responses',
  base: (url) => `${url}/v1`,
  ask(model, q, stream) {
    const content = [{ type: 'input_text', text: q.text }];
    if (q.image) content.push({ type: 'input_image', image_url: `data:image/png;base64,${png}` });
    if (q.document) content.push({ type: 'input_file', filename: 'a.pdf', file_data: `data:application/pdf;base64,${pdf}` });
    const input = [{ role: 'user', content }];
    for (const h of q.history ?? []) {
      h.calls.forEach((c, i) => input.push({ type: 'function_call', call_id: `call_${i}`, name: c.name, arguments: JSON.stringify(c.args) }));
      h.calls.forEach((c, i) => input.push({ type: 'function_call_output', call_id: `call_${i}`, output: c.result }));
    }
    const body = { model, instructions: 'Be brief.', input, stream };
    if (q.tools) body.tools = [{ type: 'function', name: 'weather', parameters: schema, strict: false }];
    if (q.schema) body.text = { format: { type: 'json_schema', name: 'place', strict: true, schema } };
    if (q.effort) body.reasoning = { effort: q.effort, summary: 'auto' };
    if (q.max) body.max_output_tokens = q.max;
    if (q.odds) Object.assign(body, { include: ['message.output_text.logprobs'], top_logprobs: 1 });
    if (q.search) body.tools = [{ type: 'web_search', user_location: { type: 'approximate', city: 'Bern' } }];
    return body;
  },
  decode(text, stream) {
    const events = stream ? sse(text) : [];
    const r = stream ? events.findLast((e) => e.response)?.response : JSON.parse(text);
    const error = events.find((e) => e.type === 'error') ?? r?.error;
    if (error) return { error: error.message ?? error.error.message };
    const items = (type) => r.output.filter((i) => i.type === type);
    const content = items('message').flatMap((i) => i.content);
    const refused = content.some((c) => c.type === 'refusal') || r.incomplete_details?.reason === 'content_filter';
    const calls = items('function_call').map((c) => ({ name: c.name, args: JSON.parse(c.arguments) }));
    const source = readAnnotation(content[0]?.text ?? '', content[0]?.annotations?.[0]) ?? null;
    if (stream && source && !events.some((e) => e.type === 'response.output_text.annotation.added')) throw new Error('no event tells the source');
    return { text: content.map((c) => c.text ?? c.refusal).join(''), calls, source, odds: readLogprobs(content[0]?.logprobs), thoughts: items('reasoning').flatMap((i) => [...(i.summary ?? []), ...(i.content ?? [])]).map((s) => s.text).join(''),
      end: refused ? 'refused' : r.status === 'incomplete' ? 'length' : calls.length > 0 ? 'calls' : 'stop', usage: r.usage && { input: r.usage.input_tokens, cached: r.usage.input_tokens_details.cached_tokens, output: r.usage.output_tokens } };
  },
  asked(body) {
    const parts = body.input.flatMap((i) => (typeof i.content === 'string' ? [{ text: i.content }] : i.content ?? []));
    return { stream: !!body.stream, text: [{ text: body.instructions }, ...parts].map((p) => p.text ?? '').join('\n'), image: parts.some((p) => p.image_url?.endsWith(png)), document: parts.some((p) => p.file_data?.endsWith(pdf)),
      tools: body.tools?.[0].parameters?.properties.city !== undefined, search: !!body.tools?.some((x) => x.type === 'web_search'), schema: body.text?.format?.schema.properties.city !== undefined, effort: body.reasoning?.effort, max: body.max_output_tokens, odds: body.include?.includes('message.output_text.logprobs') && body.top_logprobs,
      results: body.input.filter((i) => i.type === 'function_call_output').map((i) => (typeof i.output === 'string' ? i.output : i.output.map((o) => o.text).join(''))) };
  },
  answer(a, stream) {
    const output = [...(a.thoughts ? [{ type: 'reasoning', id: 'rs_1', summary: [{ type: 'summary_text', text: a.thoughts }] }] : []),
      ...(a.text ? [{ type: 'message', id: 'msg_1', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text: a.text, annotations: a.source ? [{ type: 'url_citation', ...annotation(a) }] : [], logprobs: logprobsOf(a) }] }] : []),
      ...(a.calls ?? []).map((c, i) => ({ type: 'function_call', id: `fc_${i}`, call_id: `call_${i}`, name: c.name, arguments: JSON.stringify(c.args), status: 'completed' }))];
    const reason = { length: 'max_output_tokens', refused: 'content_filter' }[a.end];
    const r = { id: 'resp_1', object: 'response', created_at: 0, model: 'm', status: reason ? 'incomplete' : 'completed', error: null, incomplete_details: reason ? { reason } : null, output, usage: responseUsage(a.usage) };
    if (!stream) return { type: 'application/json', body: JSON.stringify(r) };
    let n = 0;
    const event = (type, o) => named(type, { sequence_number: n++, ...o });
    const body = [event('response.created', { response: { ...r, status: 'in_progress', output: [], usage: null } })];
    for (const [output_index, item] of output.entries()) {
      const at = { item_id: item.id, output_index };
      body.push(event('response.output_item.added', { output_index, item: { ...item, ...(item.content ? { content: [] } : {}), ...(item.summary ? { summary: [] } : {}), ...(item.arguments ? { arguments: '' } : {}) } }));
      for (const [i, t] of [...(item.content?.[0].text ?? '')].entries()) body.push(event('response.output_text.delta', { ...at, content_index: 0, delta: t, logprobs: logprobsOf(a).slice(i, i + 1) }));
      for (const n of item.content?.[0].annotations ?? []) body.push(event('response.output_text.annotation.added', { ...at, content_index: 0, annotation_index: 0, annotation: n }));
      if (item.summary) body.push(event('response.reasoning_summary_text.delta', { ...at, summary_index: 0, delta: item.summary[0].text }));
      if (item.arguments) body.push(event('response.function_call_arguments.delta', { ...at, delta: item.arguments }));
      body.push(event('response.output_item.done', { output_index, item }));
    }
    return { type: 'text/event-stream', body: [...body, event(reason ? 'response.incomplete' : 'response.completed', { response: r })].join('') };
  },
  refusal: chat.refusal,
};

const googleEnds = { stop: 'STOP', length: 'MAX_TOKENS', calls: 'STOP', refused: 'SAFETY' };

const gemini = {
  name: 'Gemini',
  dialect: 'gemini',
  model: 'gemini-3-pro',
  pathOf: (model, stream) => `/v1beta/models/${model}:${stream ? 'streamGenerateContent?alt=sse' : 'generateContent'}`,
  base: (url) => url,
  ask(model, q) {
    const parts = [{ text: q.text }];
    if (q.image) parts.push({ inlineData: { mimeType: 'image/png', data: png } });
    if (q.document) parts.push({ inlineData: { mimeType: 'application/pdf', data: pdf } });
    const contents = [{ role: 'user', parts }];
    for (const h of q.history ?? []) {
      contents.push({ role: 'model', parts: h.calls.map((c, i) => ({ functionCall: { id: `call_${i}`, name: c.name, args: c.args } })) });
      contents.push({ role: 'user', parts: h.calls.map((c, i) => ({ functionResponse: { id: `call_${i}`, name: c.name, response: { output: c.result } } })) });
    }
    const generationConfig = {};
    if (q.schema) Object.assign(generationConfig, { responseMimeType: 'application/json', responseJsonSchema: schema });
    if (q.effort) generationConfig.thinkingConfig = { thinkingLevel: q.effort.toUpperCase(), includeThoughts: true };
    if (q.max) generationConfig.maxOutputTokens = q.max;
    if (q.odds) Object.assign(generationConfig, { responseLogprobs: true, logprobs: 1 });
    return { systemInstruction: { parts: [{ text: 'Be brief.' }] }, contents, generationConfig, ...(q.search ? { tools: [{ googleSearch: {} }] } : {}), ...(q.tools ? { tools: [{ functionDeclarations: [{ name: 'weather', parametersJsonSchema: schema }] }] } : {}) };
  },
  decode(text, stream) {
    const out = emptyResult();
    for (const p of stream ? sse(text) : [JSON.parse(text)]) {
      out.error ??= p.error?.message;
      const c = p.candidates?.[0], u = p.usageMetadata;
      for (const part of c?.content?.parts ?? []) {
        if (part.functionCall) out.calls.push({ name: part.functionCall.name, args: part.functionCall.args });
        else out[part.thought ? 'thoughts' : 'text'] += part.text ?? '';
      }
      const g = c?.groundingMetadata, segment = g?.groundingSupports[0]?.segment, r = c?.logprobsResult;
      if (g) out.source = { url: g.groundingChunks[0].web.uri, title: g.groundingChunks[0].web.title, said: segment ? Buffer.from(out.text).subarray(segment.startIndex, segment.endIndex).toString() : '' };
      out.odds.push(...readLogprobs(r?.chosenCandidates.map((o, i) => ({ token: o.token, logprob: o.logProbability, top_logprobs: r.topCandidates[i].candidates }))));
      if (c?.finishReason) out.end = { MAX_TOKENS: 'length', SAFETY: 'refused', STOP: out.calls.length > 0 ? 'calls' : 'stop' }[c.finishReason];
      if (u) out.usage = { input: u.promptTokenCount, cached: u.cachedContentTokenCount ?? 0, output: (u.candidatesTokenCount ?? 0) + (u.thoughtsTokenCount ?? 0) };
    }
    return out;
  },
  asked(body, url) {
    const parts = body.contents.flatMap((c) => c.parts), g = body.generationConfig ?? {};
    const level = g.thinkingConfig?.thinkingLevel?.toLowerCase();
    return { stream: url.includes(':stream'), text: [...(body.systemInstruction?.parts ?? []), ...parts].map((p) => p.text ?? '').join('\n'), image: parts.some((p) => p.inlineData?.data === png), document: parts.some((p) => p.inlineData?.data === pdf),
      tools: body.tools?.[0].functionDeclarations?.[0] !== undefined, search: !!body.tools?.some((x) => x.googleSearch), schema: (g.responseJsonSchema ?? g.responseSchema)?.properties.city !== undefined, effort: level, max: g.maxOutputTokens, odds: g.responseLogprobs && g.logprobs,
      results: parts.filter((p) => p.functionResponse).map((p) => p.functionResponse.response.output) };
  },
  answer(a, stream) {
    const parts = [...(a.thoughts ? [{ thought: true, text: a.thoughts }] : []), ...(a.text ? [{ text: a.text }] : []), ...(a.calls ?? []).map((c) => ({ functionCall: { name: c.name, args: c.args } }))];
    const usageMetadata = { promptTokenCount: a.usage.input, cachedContentTokenCount: a.usage.cached, candidatesTokenCount: a.usage.output, totalTokenCount: a.usage.input + a.usage.output };
    const bytes = (text) => Buffer.byteLength(text);
    const from = a.source && bytes(a.text.split(a.source.said)[0]);
    const grounding = a.source ? { groundingMetadata: { groundingChunks: [{ web: { uri: a.source.url, title: a.source.title } }], groundingSupports: [{ segment: { startIndex: from, endIndex: from + bytes(a.source.said), text: a.source.said }, groundingChunkIndices: [0] }] } } : {};
    const odds = logprobsOf(a).map((o) => ({ token: o.token, logProbability: o.logprob }));
    const result = a.odds ? { logprobsResult: { chosenCandidates: odds, topCandidates: odds.map((o) => ({ candidates: [o] })) } } : {};
    const chunk = (some, finishReason) => ({ candidates: [{ index: 0, content: { role: 'model', parts: some }, ...result, ...(finishReason ? { finishReason, ...grounding } : {}) }], usageMetadata, modelVersion: 'm' });
    if (!stream) return { type: 'application/json', body: JSON.stringify(chunk(parts, googleEnds[a.end])) };
    return { type: 'text/event-stream', body: parts.map((p, i) => `data: ${JSON.stringify(chunk([p], i === parts.length - 1 ? googleEnds[a.end] : null))}\r\n\r\n`).join('') };
  },
  refusal: (message) => ({ error: { code: 400, message, status: 'INVALID_ARGUMENT' } }),
};

const converseEnds = { stop: 'end_turn', length: 'max_tokens', calls: 'tool_use', refused: 'content_filtered' };

// Bedrock has only a provider side, because its clients sign their requests.
const bedrock = {
  name: 'Converse',
  dialect: 'bedrock',
  base: (url) => url,
  asked(body, url) {
    const parts = body.messages.flatMap((m) => m.content);
    return { stream: url.endsWith('-stream'), text: [...(body.system ?? []), ...parts].map((p) => p.text ?? '').join('\n'), image: parts.some((p) => p.image?.source.bytes === png), document: parts.some((p) => p.document?.source.bytes === pdf),
      tools: body.toolConfig?.tools[0].toolSpec.inputSchema.json.properties.city !== undefined, schema: body.toolConfig?.tools.some((x) => x.toolSpec.name === 'answer'),
      effort: body.outputConfig?.effort, max: body.inferenceConfig?.maxTokens, results: parts.filter((p) => p.toolResult).map((p) => p.toolResult.content[0].text) };
  },
  answer(a, stream) {
    if (a.formed) return this.answer({ ...a, formed: false, text: '', calls: [{ name: 'answer', args: JSON.parse(a.text) }], end: 'calls' }, stream); // Sent as a tool call.
    const content = [...(a.thoughts ? [{ reasoningContent: { reasoningText: { text: a.thoughts, signature: 'sig' } } }] : []), ...this.texts(a), ...(a.calls ?? []).map((c, i) => ({ toolUse: { toolUseId: `t_${i}`, name: c.name, input: c.args } }))];
    const usage = { inputTokens: a.usage.input - a.usage.cached, cacheReadInputTokens: a.usage.cached, outputTokens: a.usage.output, totalTokens: a.usage.input + a.usage.output };
    if (!stream) return { type: 'application/json', body: JSON.stringify({ output: { message: { role: 'assistant', content } }, stopReason: converseEnds[a.end], usage, metrics: { latencyMs: 1 } }) };
    const event = (type, payload) => frame('event', type, payload);
    const body = [event('messageStart', { role: 'assistant' })];
    for (const [contentBlockIndex, c] of content.entries()) {
      const delta = (d) => body.push(event('contentBlockDelta', { contentBlockIndex, delta: d }));
      if (c.toolUse) body.push(event('contentBlockStart', { contentBlockIndex, start: { toolUse: { toolUseId: c.toolUse.toolUseId, name: c.toolUse.name } } }));
      if (c.toolUse) delta({ toolUse: { input: JSON.stringify(c.toolUse.input) } });
      if (c.text) delta({ text: c.text });
      if (c.citationsContent) delta({ text: c.citationsContent.content[0].text });
      if (c.citationsContent) delta({ citation: c.citationsContent.citations[0] });
      if (c.reasoningContent) delta({ reasoningContent: { text: a.thoughts } });
      if (c.reasoningContent) delta({ reasoningContent: { signature: 'sig' } });
      body.push(event('contentBlockStop', { contentBlockIndex }));
    }
    return { type: 'application/vnd.amazon.eventstream', body: Buffer.concat([...body, event('messageStop', { stopReason: converseEnds[a.end] }), event('metadata', { usage })]) };
  },
  texts(a) {
    if (!a.source) return a.text ? [{ text: a.text }] : [];
    const { url, title, said } = a.source, [before, after] = a.text.split(said);
    return [{ text: before }, { citationsContent: { content: [{ text: said }], citations: [{ title, sourceContent: [{ text: 'what stands there' }], location: { web: { url, domain: 'example.org' } } }] } }, { text: after }];
  },
  refusal: (message) => ({ message }),
};

export const dialects = { chat, messages, responses, gemini, bedrock };
