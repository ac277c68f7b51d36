// Finds the types of conversation items that an SDK declares and node/llm/dialect/items.def has no kind for, and the members with
// which an item could ask for work that node/llm/fields/tools_items.c does not judge.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import { fieldTable, rowOf } from './field-table.mjs';
import { alternatives, literalsOf, mainRequests, membersOf } from './sdk-fields.mjs';
import { loadShapes } from './sdk-types.mjs';

const table = fs.readFileSync(path.resolve(import.meta.dirname, '../../../node/llm/dialect/items.def'), 'utf8').replace(/"\n +"/g, '');
const kinds = new Map([...table.matchAll(/^X\((\w+), "(.*)"\)$/gm)].flatMap(([, kind, types]) => types.split(' ').map((type) => [type, kind])));

// For each list of items: its module and type, and the members that lead to it.
const lists = {
  ...Object.fromEntries(['responses', 'betaResponses'].map((api) => [api, [...mainRequests[api].slice(0, 2), 'input']])),
  ...Object.fromEntries(['chat', 'messages', 'betaMessages', 'openRouterChat', 'openRouterMessages'].flatMap((api) => [
    [api, [...mainRequests[api].slice(0, 2), 'messages']], [`${api}Parts`, [...mainRequests[api].slice(0, 2), 'messages', 'content']]])),
  openRouterResponses: ['@openrouter/sdk/models', 'ResponsesRequest', 'input'],
  conversations: ['openai/resources/conversations/items', 'ItemCreateParams', 'items'],
  realtime: ['openai/resources/realtime/realtime', 'ConversationItem'],
  gemini: ['@google/genai', 'Part'],
  interactions: ['@google/genai', 'Interactions.Step'],
};

// The gateway judges or applies these members wherever they are. The second list describes what has happened, and asks for nothing.
const judged = new Set(['tools', 'tool', 'tool_changes', 'reasoning', 'output_config', 'configuration_update', 'added_tools', 'removed_tools']);
const descriptive = new Set(['type', 'id', 'agent', 'role', 'model', 'models', 'prompt', 'images', 'output_format', 'text']);
const isCostly = (name) => !['FREE', 'BOUNDED', undefined].includes(rowOf(fieldTable, name)?.class) || /tools$/.test(name);

export const unclassifiedItems = (shape) => [...new Set(alternatives(shape).flatMap((item) => {
  const types = literalsOf(item, 'type'), declares = types.some((type) => ['SETTINGS', 'TOOLS'].includes(kinds.get(type)));
  const members = membersOf(item).map((f) => f.name).filter((name) => (isCostly(name) || declares) && !judged.has(name) && !descriptive.has(name) && name !== 'cache_control');
  return [...types.filter((type) => !kinds.has(type)).map((type) => `${type} has no kind`), ...members.map((name) => `${types[0] ?? 'message'}.${name} is not judged`)];
}))];

// The same for the SDKs that are installed in @home.
export function unclassifiedItemsIn(home) {
  const shapes = loadShapes(lists, home);
  const inner = (shape, name) => ({ kind: 'union', of: membersOf(shape).filter((f) => f.name === name).map((f) => f.shape) });
  return Object.entries(lists).flatMap(([name, [, , ...members]]) => {
    const items = members.reduce(inner, shapes[name]);
    assert.ok(membersOf(items).length >= 2, `${name} has no items`);
    return unclassifiedItems(items).map((problem) => `${name}: ${problem}`);
  });
}
