// A strict mock of Bedrock's Converse API. The shape is the part of the API reference's ConverseRequest that a text model uses.
import { frame } from '../eventstream.mjs';
import { checkClaude, checkMarks, readTurns, SIGNATURE, THOUGHT } from './anthropic.mjs';
import { conform, halves, need, oneOf, shape, unique } from './check.mjs';

const cachePoint = { type: 'default', 'ttl?': '5m|1h' };
const image = { format: 'png|jpeg|gif|webp', source: { bytes: String } };
const document = { 'format?': 'pdf|csv|doc|docx|xls|xlsx|html|txt|md', name: String, source: oneOf({ bytes: String, text: String }), 'context?': String, 'citations?': { enabled: Boolean } };
export const REQUEST = shape({
  messages: [{ role: 'user|assistant', content: [oneOf({
    text: String, image, document, cachePoint,
    toolUse: { toolUseId: String, name: String, input: Object },
    toolResult: { toolUseId: String, content: [oneOf({ text: String, json: Object, image, document })], 'status?': 'success|error' },
    reasoningContent: oneOf({ reasoningText: { text: String, 'signature?': String }, redactedContent: String }),
  })] }],
  'system?': [oneOf({ text: String, cachePoint })],
  'inferenceConfig?': { 'maxTokens?': Number, 'temperature?': Number, 'topP?': Number, 'stopSequences?': [String] },
  'toolConfig?': {
    tools: [oneOf({ toolSpec: { name: String, 'description?': String, inputSchema: { json: Object }, 'strict?': Boolean }, cachePoint })],
    'toolChoice?': oneOf({ auto: {}, any: {}, tool: { name: String } }),
  },
  'additionalModelRequestFields?': { 'top_k?': Number, 'anthropic_beta?': [String], 'thinking?': { type: 'enabled|adaptive|disabled', 'budget_tokens?': Number, 'display?': 'summarized|omitted' } },
  'outputConfig?': { 'effort?': String, 'textFormat?': { type: 'json_schema', structure: { jsonSchema: { schema: String, 'name?': String, 'description?': String } } } },
});

// Bedrock hands the model a request in the form of the Messages API.
function toBlocks(content = []) {
  return content.filter((x) => !x.cachePoint).map(({ text, json, toolUse, toolResult, reasoningContent, ...media }) => {
    if (toolUse) return { type: 'tool_use', id: toolUse.toolUseId, name: toolUse.name, input: toolUse.input };
    if (toolResult) return { type: 'tool_result', tool_use_id: toolResult.toolUseId, content: toBlocks(toolResult.content), is_error: toolResult.status === 'error' };
    if (reasoningContent) return { type: 'thinking', thinking: reasoningContent.reasoningText?.text, signature: reasoningContent.reasoningText?.signature };
    const [type] = Object.keys(media);
    return type ? { type, source: { data: media[type].source.bytes } } : { type: 'text', text: text ?? JSON.stringify(json) };
  });
}

function toMessages(b) {
  const { maxTokens, temperature, topP, stopSequences } = b.inferenceConfig ?? {}, { tools = [], toolChoice = { auto: {} } } = b.toolConfig ?? {};
  const schema = b.outputConfig?.textFormat?.structure.jsonSchema.schema;
  return {
    max_tokens: maxTokens ?? 4096, temperature, top_p: topP, stop_sequences: stopSequences, ...b.additionalModelRequestFields,
    system: toBlocks(b.system), messages: b.messages.map((m) => ({ role: m.role, content: toBlocks(m.content) })),
    tools: tools.filter((t) => t.toolSpec).map(({ toolSpec }) => ({ ...toolSpec, input_schema: toolSpec.inputSchema.json })),
    tool_choice: { type: Object.keys(toolChoice)[0], name: toolChoice.tool?.name },
    output_config: { effort: b.outputConfig?.effort, format: schema && { schema: JSON.parse(schema) } },
  };
}

export const converse = {
  read(b, model, prompt) {
    conform(REQUEST, b);
    const inner = toMessages(b), turns = readTurns(inner, model, prompt), tools = b.toolConfig?.tools ?? [], content = b.messages.flatMap((m) => m.content);
    need(b.messages.every((m, i) => m.role === (i % 2 ? 'assistant' : 'user')), 'a conversation must start with a user message and alternate between the roles');
    need(prompt.calls.length === 0 || prompt.tools.length > 0, 'toolConfig must be defined when using toolUse and toolResult');
    need([...prompt.tools, ...prompt.calls].every((t) => /^[\w-]{1,64}$/.test(t.name) && t.description !== ''), 'a tool has an invalid name or an empty description');
    need(prompt.calls.every((c) => c.id.length <= 64), 'toolUseId is too long');
    const names = content.flatMap((x) => x.toolResult?.content ?? x).filter((x) => x.document).map((x) => x.document.name);
    need(unique(names) && names.every((n) => /^[a-zA-Z0-9()[\] -]{1,200}$/.test(n) && !n.includes('  ')), 'a document name is invalid or repeated');
    need(b.messages.every((m) => !m.content.some((x) => x.document) || m.content.some((x) => x.text)), 'a message with a document needs a text');
    need([tools, b.system ?? [], ...b.messages.map((m) => m.content)].every((list) => list.every((x, i) => !x.cachePoint || (i > 0 && !list[i - 1].cachePoint))), 'there is nothing to cache');
    checkMarks([...tools, ...b.system ?? [], ...content].filter((x) => x.cachePoint).map((x) => x.cachePoint.ttl ?? '5m'), model);
    if (model.claude) return checkClaude(inner, model, turns, prompt);
    need(!b.additionalModelRequestFields && !b.outputConfig && !tools.some((t) => t.cachePoint), 'the model does not support a field that is for Claude');
    need(!model.unforced || inner.tool_choice.type === 'auto', 'the model does not support toolChoice');
    return need(!model.textOnly || !content.some((x) => x.toolResult?.status), 'the model does not support the status of a tool result');
  },

  write({ text, calls, serial, reasons, stream }) {
    const content = [...(reasons ? [{ reasoningContent: { reasoningText: { text: THOUGHT, signature: SIGNATURE } } }] : []), ...(text ? [{ text }] : []),
      ...calls.map((c, i) => ({ toolUse: { toolUseId: `tooluse_${serial}x${i}`, name: c.name, input: c.args } }))];
    const stopReason = calls.length > 0 ? 'tool_use' : 'end_turn', metadata = { usage: { inputTokens: 9, outputTokens: 4, totalTokens: 13 }, metrics: { latencyMs: 1 } };
    if (!stream) return { output: { message: { role: 'assistant', content } }, stopReason, ...metadata };
    const pieces = content.flatMap((x, contentBlockIndex) => {
      const { input, ...toolUse } = x.toolUse ?? {};
      const deltas = input ? halves(JSON.stringify(input)).map((piece) => ({ toolUse: { input: piece } })) : x.text ? halves(x.text).map((piece) => ({ text: piece }))
        : Object.entries(x.reasoningContent.reasoningText).map(([k, v]) => ({ reasoningContent: { [k]: v } }));
      return [...(input ? [['contentBlockStart', { contentBlockIndex, start: { toolUse } }]] : []), ...deltas.map((delta) => ['contentBlockDelta', { contentBlockIndex, delta }]), ['contentBlockStop', { contentBlockIndex }]];
    });
    return Buffer.concat([['messageStart', { role: 'assistant' }], ...pieces, ['messageStop', { stopReason }], ['metadata', metadata]].map(([type, e]) => frame('event', type, e)));
  },

  error: (message) => ({ message }),
};
