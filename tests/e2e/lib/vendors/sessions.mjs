// Series of requests for tests of prompt caching, in each API's form.
//
// A request is {tools, system, turns}: a number of tools, a text, and the texts of the user and the model in turn.
// `marks` lists where the client puts its own marks: 'tools', 'system' and 'end'.
export const text = (name, tokens) => `${name}: `.padEnd(4 * tokens, 'some more words ');

const SCHEMA = { type: 'object', properties: { path: { type: 'string' } } };
const roleAt = (i) => (i % 2 === 0 ? 'user' : 'assistant');

function render({ tools = 0, system, turns }, marks, { tool, block }) {
  return {
    tools: tools ? Array.from({ length: tools }, (_, i) => tool({ name: `tool${i}`, description: text(`Tool ${i}`, 300) }, marks.includes('tools') && i === tools - 1)).flat() : undefined,
    system: system && [block(system, marks.includes('system'), 'system')].flat(),
    messages: turns.map((words, i) => ({ role: roleAt(i), content: [block(words, marks.includes('end') && i === turns.length - 1, roleAt(i))].flat() })),
  };
}

const control = (marked, ttl) => marked && { cache_control: { type: 'ephemeral', ttl } };
const breakpoint = (marked) => marked && { prompt_cache_breakpoint: { mode: 'explicit' } };
const withSystem = ({ system, messages }) => [...system ? [{ role: 'system', content: system }] : [], ...messages];

// Each returns the path and the body. The path is the gateway's; a vendor's base URL may already end with /v1.
export const forms = {
  messages: (model, request, { marks = [], ttl } = {}) => ['/v1/messages', { model, max_tokens: 16, ...render(request, marks, {
    tool: (tool, marked) => ({ ...tool, input_schema: SCHEMA, ...control(marked, ttl) }), block: (words, marked) => ({ type: 'text', text: words, ...control(marked, ttl) }),
  }) }],
  chat(model, request, { marks = [], ttl } = {}) {
    const mark = /gpt/.test(model) ? breakpoint : control;
    const parts = render(request, marks, {
      tool: (tool) => ({ type: 'function', function: { ...tool, parameters: SCHEMA } }),
      block: (words, marked) => ({ type: 'text', text: words, ...mark(marked, ttl) }),
    });
    return ['/v1/chat/completions', { model, max_completion_tokens: 16, tools: parts.tools, messages: withSystem(parts) }];
  },
  responses(model, request, { marks = [] } = {}) {
    const parts = render(request, marks, {
      tool: (tool) => ({ type: 'function', ...tool, parameters: SCHEMA }),
      block: (words, marked, role) => ({ type: role === 'assistant' ? 'output_text' : 'input_text', text: words, ...breakpoint(marked) }),
    });
    return ['/v1/responses', { model, max_output_tokens: 16, tools: parts.tools, input: withSystem(parts) }];
  },
  converse(model, request, { marks = [], ttl } = {}) {
    const point = (value, marked) => [value, ...marked ? [{ cachePoint: { type: 'default', ttl } }] : []];
    const { tools, ...rest } = render(request, marks, {
      tool: (tool, marked) => point({ toolSpec: { ...tool, inputSchema: { json: SCHEMA } } }, marked), block: (words, marked) => point({ text: words }, marked),
    });
    return [`/model/${model}/converse`, { ...rest, inferenceConfig: { maxTokens: 16 }, toolConfig: tools && { tools } }];
  },
  gemini: (model, { system, turns }) => [`/v1beta/models/${model}:generateContent`, {
    systemInstruction: system && { parts: [{ text: system }] }, generationConfig: { maxOutputTokens: 16 },
    contents: turns.map((words, i) => ({ role: i % 2 === 0 ? 'user' : 'model', parts: [{ text: words }] })),
  }],
};

// Returns the requests of one conversation. `opening` is the number of tokens in its first message.
export function conversation(name, length, { opening = 100, ...head } = {}) {
  const turns = Array.from({ length: 2 * length - 1 }, (_, i) => text(`${name}.${i}`, i === 0 ? opening : 250));
  return Array.from({ length }, (_, i) => ({ ...head, turns: turns.slice(0, 2 * i + 1) }));
}

// Returns the requests of `count` users of three applications, four of them active at a time.
// `single` is the share of users who ask one question, and `documents` the share who begin with a long text.
export function mix(seed, count, { single, documents }) {
  let state = seed;
  const random = () => (state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32;
  const applications = [{ system: text('Handbook', 3000) }, { system: text('Agent', 1200), tools: 5 }, { system: 'Be brief.' }];
  const waiting = Array.from({ length: count }, (_, i) => conversation(`user ${i}`, random() < single ? 1 : 2 + Math.floor(random() * 5),
    { ...applications[Math.floor(random() * applications.length)], opening: random() < documents ? 2000 : 100 }));
  const requests = [];
  while (waiting.length > 0) {
    const at = Math.floor(random() * Math.min(4, waiting.length));
    requests.push(waiting[at].shift());
    if (waiting[at].length === 0) waiting.splice(at, 1);
  }
  return requests;
}
