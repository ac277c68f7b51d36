// Reads recorded exchanges with real vendors, and summarizes a response of any API.
import { execFileSync } from 'node:child_process';
import { outsideData } from './outside.mjs';
import { eventsOf } from './replay.mjs';

const { file, missing } = outsideData('recordings.jsonl.xz');
export const withoutRecordings = missing;

// Each has {name, vendor, api, model, request, status, stream, body}.
export const loadRecordings = () => execFileSync('xz', ['-dc', file], { maxBuffer: 2 ** 28 }).toString().trim().split('\n')
  .map((line) => JSON.parse(line)).map((r) => ({ ...r, body: Buffer.from(r.body, 'base64') }));

// Returns the events of a stream, or a list with the one document.
export function documentsOf({ api, stream, body }) {
  if (!stream) return [JSON.parse(body)].flat();
  if (api !== 'converse') return eventsOf(body.toString());
  const events = [];
  for (let at = 0; at < body.length; at += body.readUInt32BE(at)) {
    const payload = at + 12 + body.readUInt32BE(at + 4);
    events.push(JSON.parse(body.subarray(payload, at + body.readUInt32BE(at) - 4)));
  }
  return events;
}

const sum = (...counts) => counts.reduce((a, b) => a + (b ?? 0), 0);

function openaiUsage(u) {
  const input = u.prompt_tokens ?? u.input_tokens ?? 0;
  return { input, output: Math.max(u.completion_tokens ?? u.output_tokens ?? 0, (u.total_tokens ?? 0) - input),
    cached: (u.prompt_tokens_details ?? u.input_tokens_details)?.cached_tokens || u.num_cached_tokens || u.cached_tokens || 0 };
}

// Each reader adds one document to the summary @s. Calls and signatures are keyed by their place, as they arrive in pieces.
const readers = {
  chat(s, d) {
    const usage = d.usage ?? d.x_groq?.usage, choice = d.choices?.[0], m = choice?.delta ?? choice?.message ?? {};
    if (usage) s.usage = openaiUsage(usage);
    s.text += Array.isArray(m.content) ? m.content.map((part) => part.text ?? '').join('') : m.content || m.audio?.transcript || '';
    s.refusal += m.refusal ?? '';
    s.cite(m.annotations?.map((a) => a.url_citation));
    for (const [i, call] of (m.tool_calls ?? []).entries()) {
      s.call(choice.delta ? call.index ?? call.id : i, call.function?.name, call.function?.arguments);
      s.sign(s.signatures.size, call.extra_content?.google?.thought_signature);
    }
    for (const entry of m.reasoning_details ?? []) s.sign(s.signatures.size, entry.signature ?? entry.data);
    s.end = choice?.finish_reason || s.end;
  },
  messages(s, d) {
    const m = d.message ?? d, blocks = d.content_block ? [[d.index, d.content_block]] : (m.content ?? []).entries();
    for (const [i, block] of blocks) {
      s.text += block.text ?? '';
      s.cite(block.citations);
      if (block.type === 'tool_use') s.call(i, block.name, block.input);
      if (block.type.endsWith('thinking')) s.sign(i, block.signature ?? block.data);
    }
    s.text += d.delta?.text ?? '';
    s.sign(d.index, d.delta?.signature);
    s.cite([d.delta?.citation]);
    if (s.calls.has(d.index)) s.call(d.index, '', d.delta?.partial_json);
    s.end = d.delta?.stop_reason ?? m.stop_reason ?? s.end;
    if (!m.usage) return;
    const u = s.reported = { ...s.reported, ...Object.fromEntries(Object.entries(m.usage).filter(([, v]) => v !== null)) }, passes = u.iterations?.length ? u.iterations : [u];
    s.usage = { input: sum(...passes.flatMap((p) => [p.input_tokens, p.cache_read_input_tokens, p.cache_creation_input_tokens])),
      output: sum(...passes.map((p) => p.output_tokens)), cached: u.cache_read_input_tokens ?? 0 };
  },
  responses(s, d) {
    if (d.type === 'response.output_item.done') (s.items ??= []).push(d.item);
    if (d.type === 'response.output_text.delta') s.deltas = (s.deltas ?? '') + d.delta;
    if (d.type && !/^response\.(completed|incomplete|failed)$/.test(d.type)) return;
    const r = d.response ?? d;
    for (const [i, item] of (s.items ?? r.output ?? []).entries()) {
      for (const part of item.type === 'message' ? item.content : []) s[part.refusal ? 'refusal' : 'text'] += part.refusal ?? part.text ?? '';
      if (item.type === 'message') s.cite(item.content.flatMap((part) => part.annotations));
      if (item.type === 'function_call') s.call(i, item.name, item.arguments);
      if (item.type === 'reasoning') s.sign(i, item.encrypted_content);
    }
    if (r.usage) s.usage = openaiUsage(r.usage);
    s.end = r.incomplete_details?.reason ?? r.status;
  },
  gemini(s, d) {
    const u = d.usageMetadata, candidate = d.candidates?.[0];
    for (const part of candidate?.content?.parts ?? []) {
      if (!part.thought) s.text += part.text ?? '';
      if (!part.functionCall) continue;
      s.call(s.calls.size, part.functionCall.name, part.functionCall.args);
      s.sign(s.signatures.size, part.thoughtSignature);
    }
    s.cite(candidate?.groundingMetadata?.groundingSupports?.flatMap((x) => x.groundingChunkIndices)
      .map((i) => ({ url: candidate.groundingMetadata.groundingChunks?.[i]?.web?.uri })));
    if (u?.totalTokenCount) s.usage = { input: sum(u.promptTokenCount, u.toolUsePromptTokenCount), output: sum(u.candidatesTokenCount, u.thoughtsTokenCount), cached: sum(u.cachedContentTokenCount) };
    s.end = d.promptFeedback?.blockReason ? 'safety' : candidate?.finishReason ?? s.end;
  },
  converse(s, d) {
    const piece = d.delta ?? d.start, u = d.usage;
    for (const [i, block] of piece ? [[d.contentBlockIndex, piece]] : (d.output?.message.content ?? []).entries()) {
      const r = block.reasoningContent, use = block.toolUse;
      s.text += block.text ?? block.citationsContent?.content.map((part) => part.text).join('') ?? '';
      s.sign(i, r?.signature ?? r?.redactedContent ?? r?.reasoningText?.signature);
      if (use && (use.name ? use.type !== 'server_tool_use' : s.calls.has(i))) s.call(i, use.name, use.input);
    }
    if (u) s.usage = { input: sum(u.inputTokens, u.cacheReadInputTokens, u.cacheWriteInputTokens), output: u.outputTokens, cached: sum(u.cacheReadInputTokens) };
    s.end = d.stopReason ?? s.end;
  },
};

const ENDS = [
  ['complete', /^(stop|end_turn|stop_sequence|completed?|eos|tool_calls|tool_use|function_call)$/i],
  ['cut', /length|^max_|window_exceeded|pause_turn|compaction|^other$/i],
  ['refused', /filter|refusal|safety|guardrail|prohibited|recitation|armor|blocklist|spii/i]];

function parseArguments(text) {
  try {
    return JSON.parse(text || '{}') ?? {};
  } catch {
    return undefined;
  }
}

// Returns {text, calls: [{name, args}], signatures, sources, usage, end, deltas}. A refusal counts as text. `end` is one of ENDS, or
// undefined for an error or an unknown reason, and `args` is undefined if it is not JSON.
export function summarize(api, documents) {
  const s = { text: '', refusal: '', calls: new Map(), signatures: new Map(), sources: new Set(),
    cite: (citations) => citations?.forEach((c) => c?.url && s.sources.add(c.url)),
    call(key, name, args) {
      const call = s.calls.get(key) ?? s.calls.set(key, { name, args: '' }).get(key);
      if (typeof args === 'string') call.args += args;
      else if (Object.keys(args ?? {}).length > 0) call.args += JSON.stringify(args);
    },
    sign: (key, piece) => piece && s.signatures.set(key, (s.signatures.get(key) ?? '') + piece) };
  for (const d of documents) readers[api](s, d);
  const end = s.refusal ? 'refused' : ENDS.find(([, pattern]) => pattern.test(s.end ?? ''))?.[0];
  return { text: s.text + s.refusal, calls: [...s.calls.values()].map(({ name, args }) => ({ name, args: parseArguments(args) })),
    signatures: [...s.signatures.values()], sources: [...s.sources], usage: s.usage, deltas: s.deltas, end: documents.some((d) => d.error) ? undefined : end };
}
