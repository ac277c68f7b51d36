// Sends every field and enum value that the official SDKs declare for a request to a provider of every other API. Each must change
// what the provider receives, be named in x-quorate-ignored, or be refused as unsupported. The top-level fields that are never
// translated must equal the table in docs/reference/compatibility.md; UPDATE=1 rewrites that table.
import assert from 'node:assert';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { dialects, samples } from '../lib/dialects.mjs';
import { loadShapes, minimal, probes } from '../lib/sdk-types.mjs';

const page = path.resolve(import.meta.dirname, '../../../docs/reference/compatibility.md');
const { png, pdf, schema } = samples;
const wav = 'data:audio/wav;base64,UklGRiQAAABXQVZF';
const user = { role: 'user', content: 'Hello' };
const WORD = 'alpha', OTHER = 'omega';
// A string that is unique to its path, so that it can be changed alone.
const wordFor = (at) => `${WORD}${[...at].reduce((sum, ch) => (sum * 31 + ch.charCodeAt(0)) % 46656, 0).toString(36)}`;
const list = (v) => (Array.isArray(v) ? v : []);

// For each API: valid values where the type alone does not give one, the paths that are not part of the body or that the vendor
// itself rejects, and a function that adds what a valid request needs around the probed field.
const apis = {
  chat: {
    type: ['openai/resources/chat/completions', 'ChatCompletionCreateParamsNonStreaming'],
    samples: [[/image_url\.url$/, 'https://example.org/a.png'], [/\{file\}\.file$/, { file_data: pdf }], [/file_data$/, `data:application/pdf;base64,${pdf}`], [/arguments$/, '{"a":1}'],
      [/(parameters|\.schema)$/, schema], [/json_schema$/, { name: 'place', schema: { type: 'object' } }], [/allowed_tools\.tools\[\]$/, { type: 'function', function: { name: 'weather' } }],
      [/^(tool_choice|function_call).*name$/, 'weather'], [/^messages$/, [user]], [/^n$/, 2], [/^top_p$/, 0.5], [/^max_/, 300]],
    complete(body) {
      const [m] = body.messages, id = m.tool_call_id ?? 'call_1';
      const call = (name) => ({ role: 'assistant', tool_calls: [{ id, type: 'function', function: { name, arguments: '{}' } }] });
      const before = { tool: [call('weather')], function: [{ role: 'assistant', function_call: { name: m.name, arguments: '{}' } }] }[m.role] ?? [];
      const after = m.function_call ? [{ role: 'function', name: m.function_call.name, content: 'sun' }] : list(m.tool_calls).map((c) => ({ role: 'tool', tool_call_id: c.id, content: 'sun' }));
      const tools = ['weather', 'time'].map((name) => ({ type: 'function', function: { name } }));
      const needsTools = ['tool_choice', 'function_call', 'parallel_tool_calls'].some((k) => k in body);
      return { ...(needsTools && { tools }), ...(body.top_logprobs && { logprobs: true }), ...body, messages: [user, ...before, m.role === 'assistant' ? { content: m.refusal ? null : 'Hi', ...m } : m, ...after, user] };
    },
  },
  responses: {
    type: ['openai/resources/responses/responses', 'ResponseCreateParamsNonStreaming'],
    samples: [[/(image|file)_url$/, 'https://example.org/a.png'], [/\{input_image\}$/, { type: 'input_image', image_url: `data:image/png;base64,${png}` }], [/\{input_file\}$/, { type: 'input_file', file_data: pdf }],
      // Audio needs exactly one source, though the type of a tool's output makes both optional.
      [/audio_url$/, wav], [/output\[\]\.\{input_audio\}$/, { type: 'input_audio', audio_url: wav }],
      [/file_data$/, 'JVBERi0xLjcK'], [/\{image_generation_call\}\.result$/, png], [/arguments$/, '{"a":1}'], [/(parameters|schema)$/, schema], [/^tool_choice.*tools\[\]$/, { type: 'function', name: 'weather' }], [/^tool_choice.*name$/, 'weather'], [/^max_/, 300], [/^top_p$/, 0.5]],
    complete(body) {
      const [item] = list(body.input), { call_id, type } = item ?? {};
      const before = /^(function_call|custom_tool_call|tool_search)_output$/.test(type) && call_id ? [{ type: 'function_call', call_id, name: 'weather', arguments: '{}' }] : [];
      const after = /^(function|custom_tool|tool_search)_call$/.test(type) && call_id ? [{ type: 'function_call_output', call_id, output: 'sun' }] : [];
      const tools = ['weather', 'time'].map((name) => ({ type: 'function', name }));
      return { ...(['tool_choice', 'parallel_tool_calls'].some((k) => k in body) && { tools }), ...body, input: item ? [user, ...before, item, ...after, user] : body.input ?? 'Hello' };
    },
  },
  messages: {
    type: ['@anthropic-ai/sdk/resources/beta/messages', 'MessageCreateParamsNonStreaming'],
    skip: /^betas|\{user\}\.content\[\]\.\{(tool_use|thinking|redacted_thinking)\}|\{assistant\}\.content\[\]\.\{(tool_result|document)\}/,
    samples: [[/\{image\}\.source\.\{base64\}\.data$/, png], [/\{base64\}\.data$/, pdf], [/\{url\}\.url$/, 'https://example.org/a.png'], [/\.schema$/, schema], [/input_schema\.properties$/, schema.properties],
      [/^tool_choice.*name$/, 'weather'], [/^messages$/, [user]], [/budget_tokens$/, 2000], [/^max_tokens$/, 4000]],
    complete(body) {
      const [m] = body.messages, [block] = list(m.content);
      const before = block?.type === 'tool_result' ? [{ role: 'assistant', content: [{ type: 'tool_use', id: block.tool_use_id, name: 'weather', input: {} }] }] : [];
      const after = block?.type === 'tool_use' ? [{ role: 'user', content: [{ type: 'tool_result', tool_use_id: block.id, content: 'sun' }] }] : [];
      const tools = ['weather', 'time'].map((name) => ({ name, input_schema: schema }));
      return { ...(body.tool_choice && { tools }), ...body, messages: [user, ...before, { content: 'Hi', ...m }, ...after, user] };
    },
  },
  gemini: {
    type: ['@google/genai', 'GenerateContentConfig'],
    // The SDK itself acts on these, or turns them into one of the other forms.
    skip: /^(httpOptions|abortSignal|automatic)|CallableTool|^systemInstruction(\[\]|\.\{Part\}|.*parts\[\]\.(?!text))/,
    samples: [[/^contents$/, [{ parts: [{ text: 'Hi' }] }]], [/(contents|Content\})(\[\])?$/, { parts: [{ text: 'Hi' }] }], [/^contents\[\]\.role$/, 'model'], [/(?<!Response\.)parts\[\]$/, { text: 'Hi' }], [/parts\[\]$/, { inlineData: { mimeType: 'image/png', data: png } }],
      [/^responseMimeType$/, 'application/json'], [/^responseModalities\[\]$/, 'TEXT'],
      [/inlineData$/, { mimeType: 'application/pdf', data: pdf }], [/fileData$/, { mimeType: 'image/png', fileUri: 'https://example.org/a.png' }], [/Data\.mimeType$/, 'text/plain'], [/\.data$/, 'JVBERi0xLjcK'], [/fileUri$/, 'https://example.org/b.png'],
      [/function(Call|Response|Declarations\[\])$/, { name: 'weather' }], [/\.parameters$/, { type: 'OBJECT', properties: { city: { type: 'STRING' } } }], [/Schema$/, schema], [/allowedFunctionNames\[\]$/, 'weather'],
      [/^candidateCount$/, 2], [/^topP$/, 0.5], [/^(maxOutputTokens|thinkingConfig\.thinkingBudget)$/, 2000]],
    // Schemas have their own tests.
    whole: /\.parameters\./,
    complete({ contents, ...config }) {
      const top = /^(systemInstruction|safetySettings|tools|toolConfig|labels|cachedContent|serviceTier|modelArmorConfig|store|continuationToken)$/;
      const pick = (wanted) => Object.fromEntries(Object.entries(config).filter(([k]) => top.test(k) === wanted));
      const { functionCall: call, functionResponse: result } = contents[0].parts?.[0] ?? {}, hello = { parts: [{ text: 'Hello' }] };
      const turn = (role, key, { name, id }) => ({ role, parts: [{ [key]: { name, id } }] });
      // A part holds one kind of data.
      const parts = contents[0].parts?.map(({ text, ...p }) => (Object.keys(p).some((k) => /^(function|tool|code|exec)|Data$/.test(k)) ? p : { text, ...p }));
      const turns = call ? [{ role: 'model', parts }, turn('user', 'functionResponse', call)] : [...(result ? [turn('model', 'functionCall', result)] : []), { ...(parts?.[0].thought && { role: 'model' }), ...contents[0], parts }];
      const tools = [{ functionDeclarations: [{ name: 'weather' }, { name: 'time' }] }];
      return { ...(config.toolConfig && { tools }), ...pick(true), generationConfig: { ...(config.logprobs && { responseLogprobs: true }), ...pick(false) }, contents: [hello, ...turns, hello] };
    },
  },
};

// These fields and values may leave the provider's request as it is, for the reason given.
const equivalent = [
  ['it states the default', /(format\.\{text\}\.type=text|caller\.\{direct\}\.type=direct|\{custom\}\.type=custom|input\[\]\.\{message\}\.type=message|mode=(AUTO|MODE_UNSPECIFIED)|type=approximate|execution=client|\{local\}\.type=local|responseModalities\[\])$/],
  ['it is the only kind of mark', />bedrock cache_control\.type/],
  ['it only decides which marks a long prompt gets', />(messages|bedrock|chat) prompt_cache_options\.mode/],
  ['the provider gets no tools instead', />bedrock tool_choice\.\{none\}/],
  ['the provider always enforces the schema', />(gemini|messages) (input\[\]\.\{configuration_update\}\.)?\w+(\.format)?\.\{json_schema\}.*strict=/],
  ['it shapes the response that the gateway writes', /stream_options\.include_usage|^responses>\w+ metadata$/],
  ['the gateway itself stores the response', /^responses>\w+ store=/],
  ['the model never reads it', /input\[\]\.\{\w+\}\.id$|systemInstruction\.\{Content\}\.role$|schema\}?\.name$/],
  ['it is another name for the same thing', /\.role=(system|developer)$|\.type=web_search\w*$| service_tier=(priority|fast)$/],
  ['it only names the call to the clock, which is reported', /\{clock_call_output\}\.call_id$/],
  ['the provider finds the type in the bytes', /\{image\}\.source\.\{base64\}\.media_type=|fileData\.(mimeType|displayName)$/],
  ['reasoning goes back only to the vendor that produced it', /\{(thinking|redacted_thinking|reasoning)\}\.|\.thought(=|Signature)/],
  ['the provider caches prompts without marks', />(chat|responses|gemini) .*(cache_control|prompt_cache_breakpoint)\./],
];

class Walk {
  constructor(gateway, way, family) {
    Object.assign(this, { gateway, way, family, api: apis[way], known: new Map(), settled: [], outcomes: new Map() });
  }

  async send(value) {
    const d = dialects[this.way], model = `${this.family}/${dialects[this.family].model ?? 'claude-opus-5'}`;
    const body = JSON.stringify({ ...this.api.complete(value), ...(d.pathOf ? {} : { model }) });
    if (!this.known.has(body)) this.known.set(body, await this.gateway.post(d.pathOf?.(model, false) ?? d.path, d.headers, body));
    return this.known.get(body);
  }

  async judge({ path: at, value, others }) {
    const got = await this.send(value);
    if (got.status !== 200) return /cannot be used with this model|does not store conversations/.test(got.text) ? 'refused' : `invalid: ${got.text}`;
    const text = JSON.stringify(value), word = wordFor(at);
    const alternatives = text.includes(word) ? [JSON.parse(text.replace(word, OTHER))] : others;
    const key = /(\w+)(\[\]|\.\{\w+\})*(=.*)?$/.exec(at)[1];
    if (got.ignored.some((name) => name.replace(/\[\d*\]$/, '').split('.').pop() === key)) return 'reported';
    let outcome = 'mapped';
    for (const other of alternatives) {
      const result = await this.send(other);
      if (result.sent !== got.sent) continue;
      if (got.ignored.length > 0) outcome = 'reported'; // What contains the field is reported.
      else if (result.ignored.length === 0) return 'silent';
    }
    return alternatives.length === 0 && got.ignored.length > 0 ? 'reported' : outcome;
  }

  // Whether a member of a union is refused or left out as a whole, so that its fields need no probes.
  async settles(probe) {
    const member = /^.*\{\w+\}/.exec(probe.path)?.[0];
    const got = await this.send(probe.value);
    return member && /only (OpenAI|Anthropic) |only with the account/.test(got.text) || got.ignored.some((name) => /^(server_tool_use|input\[\d\])$/.test(name)) ? member : null;
  }

  async run(shape) {
    const { samples: given, skip, whole } = this.api;
    const sample = (at, s) => given.find(([where]) => where.test(at))?.[1] ?? (s.kind === 'string' ? wordFor(at) : undefined);
    const skipped = (at) => /^(model|stream)$/.test(at) || skip?.test(at) || whole?.test(at);
    const { status, ignored } = await this.send(minimal(shape, sample));
    assert.deepEqual([status, ignored], [200, []]);
    for (const probe of probes(shape, { sample, skip: skipped })) {
      if (this.settled.some((member) => probe.path.startsWith(member))) continue;
      // Members of a union can share a tag, and so a path. One must not hide the failure of another.
      if (!/^(silent|invalid)/.test(this.outcomes.get(probe.path))) this.outcomes.set(probe.path, await this.judge(probe));
      this.settled.push(...[await this.settles(probe)].filter(Boolean));
    }
    return this.outcomes;
  }
}

async function startGateway(t) {
  const cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  const url = cluster.gatewayUrl(cluster.nodes[0]), families = Object.keys(dialects).filter((k) => dialects[k].dialect);
  let sent;
  await cluster.apply({ kind: 'team', name: 'a', spec: {} });
  await cluster.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
    return on === known;
  });
  for (const name of families) {
    const d = dialects[name], { type, body } = d.answer({ text: 'Hi', end: 'stop', usage: { input: 2, cached: 0, output: 1 } }, false);
    const server = http.createServer(async (req, res) => {
      sent = Buffer.concat(await req.toArray()).toString();
      res.writeHead(200, { 'content-type': type }).end(body);
    });
    await new Promise((ok) => server.listen(0, '127.0.0.1', ok));
    t.after(() => server.close().closeAllConnections());
    await cluster.apply({ kind: 'provider', name, spec: { dialect: d.dialect, base_url: d.base(`http://127.0.0.1:${server.address().port}`), ...d.spec } });
  }
  const authorization = `Bearer ${(await cluster.key({ team: 'a' })).secret}`;
  await cluster.until('the gateway knows the key', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers: { authorization } })).status === 200);
  const post = (to, headers, body) => new Promise((ok, fail) => {
    sent = null;
    http.request(`${url}${to}`, { method: 'POST', headers: { authorization, 'content-type': 'application/json', ...headers } }, async (r) => {
      const text = Buffer.concat(await r.toArray()).toString();
      ok({ status: r.statusCode, text, sent, ignored: r.headers['x-quorate-ignored']?.split(', ') ?? [] });
    }).on('error', fail).end(body);
  });
  return { families, post };
}

// Returns the top-level fields of which no probe is mapped for any provider, and at least one has @outcome.
function fieldsWith(outcome, walks) {
  const byField = Map.groupBy(walks.flatMap((w) => [...w]), ([at]) => /^\w+/.exec(at)[0]);
  const of = (all) => (all.some(([, o]) => o === 'refused') ? 'refused' : 'reported');
  const isMapped = ([at, o]) => o !== 'refused' && o !== 'reported' && !/=(auto|false|disabled)$/.test(at);
  return [...byField].filter(([, all]) => !all.some(isMapped) && of(all) === outcome).map(([name]) => `\`${name}\``).sort().join(', ');
}

test('no field of a request is dropped silently', { timeout: 840000 }, async (t) => {
  const shapes = loadShapes({ ...Object.fromEntries(Object.entries(apis).map(([name, api]) => [name, api.type])), content: ['@google/genai', 'Content'] });
  shapes.gemini.fields.push({ name: 'contents', required: true, shape: { kind: 'array', of: shapes.content } });
  const gateway = await startGateway(t), rows = [];
  for (const way of Object.keys(apis)) {
    const walks = [];
    for (const family of gateway.families.filter((f) => f !== way)) {
      await t.test(`${way} to ${family}`, async () => {
        const outcomes = await new Walk(gateway, way, family).run(shapes[way]);
        walks.push(outcomes);
        const wrong = [...outcomes].filter(([at, o]) => (o === 'silent' ? !equivalent.some(([, where]) => where.test(`${way}>${family} ${at}`)) : o.startsWith('invalid')));
        assert.deepEqual(wrong, [], wrong.join('\n'));
        assert.ok([...outcomes.values()].filter((o) => o === 'mapped').length > 25, 'the walk has reached few fields');
      });
    }
    rows.push(`| ${dialects[way].name} | ${fieldsWith('reported', walks)} | ${fieldsWith('refused', walks)} |`);
  }
  const old = fs.readFileSync(page, 'utf8');
  const now = old.replace(/\| API \| ignored[^]*?(?=\n\n|\n$)/, ['| API | ignored | refused |', '|---|---|---|', ...rows].join('\n'));
  if (process.env.UPDATE) fs.writeFileSync(page, now);
  assert.equal(process.env.UPDATE ? now : old, now, 'docs/reference/compatibility.md is out of date: UPDATE=1 writes it');
});
