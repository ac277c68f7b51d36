// Finds the request fields that an SDK declares and node/llm/fields/fields.def has no class for.
import assert from 'node:assert';
import { fieldTable, rowOf } from './field-table.mjs';
import { loadShapes } from './sdk-types.mjs';

// For each request: its module and type, the API of its tools, and its place in the request if it is only a part of one.
export const mainRequests = {
  chat: ['openai/resources/chat/completions', 'ChatCompletionCreateParamsNonStreaming', 'chat'],
  completions: ['openai/resources/completions', 'CompletionCreateParamsNonStreaming'],
  responses: ['openai/resources/responses/responses', 'ResponseCreateParamsNonStreaming', 'responses'],
  betaResponses: ['openai/resources/beta/responses/responses', 'ResponseCreateParamsNonStreaming', 'responses'],
  messages: ['@anthropic-ai/sdk/resources/messages', 'MessageCreateParamsNonStreaming', 'messages'],
  betaMessages: ['@anthropic-ai/sdk/resources/beta/messages', 'MessageCreateParamsNonStreaming', 'messages'],
  gemini: ['@google/genai', 'GenerateContentConfig', 'gemini'],
  generationConfig: ['@google/genai', 'GenerationConfig', 'gemini', 'generation_config'],
  openRouterChat: ['@openrouter/sdk/models', 'ChatRequest$Outbound', 'chat'],
  openRouterResponses: ['@openrouter/sdk/models', 'ResponsesRequest$Outbound', 'responses'],
  openRouterMessages: ['@openrouter/sdk/models', 'MessagesRequest$Outbound', 'messages'],
};

// The SDK acts on these itself, or sends them as headers.
const notInBody = /^(httpOptions|abortSignal|automatic\w+|\$unknown|CF-RAY|X-[\w-]+|strictJsonSchema|extra_headers|timeout|api_key|workspace|history|self|cls)$/;

export const alternatives = (shape) => (shape.kind === 'union' ? shape.of.flatMap(alternatives) : shape.kind === 'array' ? alternatives(shape.of) : [shape]);
export const membersOf = (shape) => alternatives(shape).flatMap((s) => s.fields ?? []).filter((f) => !notInBody.test(f.name));
export const literalsOf = (shape, name) => membersOf(shape).filter((f) => f.name === name).flatMap((f) => alternatives(f.shape)).filter((s) => s.kind === 'literal').map((s) => s.value);

// Returns the paths beneath @parent that have no class. The wildcard of a list of kinds does not count as one.
export function unclassified(shape, parent, api, at = '') {
  return membersOf(shape).flatMap(({ name, shape: inner }) => {
    // Google's SDK takes the request's own members and those of generationConfig in one object.
    const row = rowOf(parent, name) ?? (api === 'gemini' && parent === fieldTable ? rowOf(rowOf(parent, 'generation_config'), name) : undefined);
    if (!row) return [at + name];
    if (name === 'tools' && parent === fieldTable) {
      const types = api === 'gemini' ? membersOf(inner).map((f) => f.name) : literalsOf(inner, 'type');
      return types.filter((type) => !rowOf(rowOf(row, api), type.replace(/_20.*/, ''))).map((type) => `tools.${type}`);
    }
    if (row.class === 'KINDS') return literalsOf(inner, 'id').filter((id) => !rowOf(row, id)).map((id) => `${name}.${id}`);
    return ['PARTS', 'SEARCH'].includes(row.class) ? unclassified(inner, row, api, `${at}${name}.`) : [];
  });
}

// The same for a request, or for its part at @place.
export function unclassifiedAt(name, shape, api, place) {
  assert.ok(membersOf(shape).length > 0, `${name} has no fields`);
  return [...new Set(unclassified(shape, place?.split('.').reduce(rowOf, fieldTable) ?? fieldTable, api))].map((at) => `${name}: ${at}`);
}

// The same for @requests of the SDKs that are installed in @home.
export function unclassifiedIn(requests, home) {
  const shapes = loadShapes(requests, home);
  return Object.entries(requests).flatMap(([name, [, , api, place]]) => {
    assert.ok(membersOf(shapes[name]).length >= 3, `${name} has too few fields to be a request`);
    return unclassifiedAt(name, shapes[name], api, place);
  });
}
