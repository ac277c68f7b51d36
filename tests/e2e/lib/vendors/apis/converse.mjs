// Amazon Bedrock's Converse API.
import { frame } from '../../eventstream.mjs';
import { outputTokens, promptTokens } from '../bill.mjs';
import { Refusal } from '../rules.mjs';
import { pieces } from './wire.mjs';

function read(outer, { path }) {
  const body = outer.input?.converse ?? outer, limit = body.inferenceConfig?.maxTokens;
  if (body.additionalModelRequestFields?.thinking?.budget_tokens >= limit) throw new Refusal(400, '`max_tokens` must be greater than `thinking.budget_tokens`.');
  const invoked = outer.input?.invokeModel && JSON.parse(Buffer.from(outer.input.invokeModel.body, 'base64'));
  return {
    prompt: invoked ? [invoked.system, invoked.messages, invoked.tools] : [body.system, body.messages, body.toolConfig],
    hasTools: Boolean(body.toolConfig ?? invoked?.tools), stream: path.endsWith('-stream'), limit, tier: body.serviceTier?.type,
  };
}

function whole(turn) {
  const u = turn.usage;
  const cacheDetails = [{ inputTokens: u.cacheWriteLong, ttl: '1h' }, { inputTokens: u.cacheWrite, ttl: '5m' }].filter((detail) => detail.inputTokens);
  const content = [...(turn.signature ? [{ reasoningContent: { reasoningText: { text: 'Let me see.', signature: turn.signature } } }] : []),
    ...(turn.text ? [{ text: turn.text }] : []), ...turn.calls.map((call, i) => ({ toolUse: { toolUseId: `tooluse_${turn.id}_${i}`, ...call } }))];
  return {
    output: { message: { role: 'assistant', content } }, stopReason: turn.truncated ? 'max_tokens' : turn.calls.length ? 'tool_use' : 'end_turn',
    usage: {
      inputTokens: u.input, outputTokens: outputTokens(u), totalTokens: promptTokens(u) + outputTokens(u),
      cacheReadInputTokens: u.cacheRead, cacheWriteInputTokens: u.cacheWrite + u.cacheWriteLong, ...(cacheDetails.length && { cacheDetails }),
    },
    metrics: { latencyMs: 1 }, serviceTier: turn.tier && { type: turn.tier },
  };
}

function blockEvents({ text, toolUse, reasoningContent }, contentBlockIndex) {
  const deltas = reasoningContent ? Object.entries(reasoningContent.reasoningText).map(([key, value]) => ({ reasoningContent: { [key]: value } }))
    : pieces(text ?? '').map((piece) => ({ text: piece }));
  const events = toolUse
    ? [['contentBlockStart', { start: { toolUse: { ...toolUse, input: undefined } } }], ['contentBlockDelta', { delta: { toolUse: { input: JSON.stringify(toolUse.input) } } }]]
    : deltas.map((delta) => ['contentBlockDelta', { delta }]);
  return [...events, ['contentBlockStop', {}]].map(([type, value]) => [type, { ...value, contentBlockIndex }]);
}

export const converse = {
  read, whole,
  error: (status, message) => ({ message }),
  count: (tokens) => ({ inputTokens: tokens }),
  stream(turn) {
    const { output, stopReason, ...metadata } = whole(turn);
    return [['messageStart', { role: 'assistant' }], ...output.message.content.flatMap(blockEvents), ['messageStop', { stopReason }], ['metadata', metadata]]
      .map(([type, value]) => frame('event', type, value));
  },
};
