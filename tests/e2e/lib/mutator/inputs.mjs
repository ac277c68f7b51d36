// Makes the mutator's inputs, and the configuration that they are sent to. An input follows from the seed and its number alone.
import { dialects } from '../dialects.mjs';
import { mutate, mutateBytes, Random, write } from './mutations.mjs';
import { dictionaries, pickSeed } from './seeds.mjs';

// The models have prices, which hard budgets need.
const MODELS = { chat: 'gpt-4o', messages: 'claude-sonnet-4-5', responses: 'gpt-5-codex', gemini: 'gemini-2.5-flash', bedrock: 'amazon.nova-pro-v1:0' };
export const PROVIDERS = Object.keys(MODELS);
const EMBEDDERS = ['chat/text-embedding-3-small', 'gemini/gemini-embedding-001', 'bedrock/amazon.titan-embed-text-v2:0'];

const inBody = (path) => (model, stream) => ({ path, fields: { model, stream } });
const whole = (path) => (model) => ({ path, fields: { model, stream: undefined, stream_options: undefined } });
const inPath = (pathOf, fields = {}) => (model, stream) => ({ path: pathOf(model, stream), fields: { model: undefined, stream: undefined, ...fields } });

// The client APIs that work with every provider: the name of their seeds, and where the model and the wish for a stream go.
export const CONVERSATIONS = {
  chat: ['chat', inBody('/v1/chat/completions')],
  messages: ['messages', inBody('/v1/messages')],
  responses: ['responses', inBody('/v1/responses')],
  gemini: ['gemini', inPath(dialects.gemini.pathOf)],
  interactions: ['interactions', inBody('/v1beta/interactions')],
  invoke: ['messages', inPath((model, stream) => `/model/${model}/invoke${stream ? '-with-response-stream' : ''}`,
    { anthropic_version: 'bedrock-2023-05-31' })],
  vertex: ['messages', (model, stream) => ({
    path: `/v1/projects/p/locations/l/publishers/anthropic/models/${model}:${stream ? 'streamRawPredict' : 'rawPredict'}`,
    fields: { model: undefined, stream, anthropic_version: 'vertex-2023-10-16' } })],
};

// The other client APIs, with the models that serve them.
export const OTHERS = [
  ['messages', whole('/v1/messages/count_tokens'), PROVIDERS],
  ['responses', whole('/v1/responses/input_tokens'), PROVIDERS],
  ['responses', whole('/v1/responses/compact'), PROVIDERS],
  ['gemini', inPath((model) => `/v1beta/models/${model}:countTokens`), PROVIDERS],
  ['completions', inBody('/v1/completions'), ['chat/gpt-3.5-turbo-instruct', ...PROVIDERS]],
  ['embeddings', whole('/v1/embeddings'), EMBEDDERS],
  ['embedContent', inPath((model) => `/v1beta/models/${model}:embedContent`), EMBEDDERS],
  ['images', whole('/v1/images/generations'), ['chat/gpt-image-1', 'gemini/gemini-2.5-flash-image']],
  ['moderations', whole('/v1/moderations'), ['chat/omni-moderation-latest']],
  ['rerank', whole('/v1/rerank'), ['chat/gpt-4o']],
];

export const PAIRS = Object.keys(CONVERSATIONS).flatMap((client) => PROVIDERS.flatMap((provider) => [false, true].map((stream) =>
  ({ client, provider, stream, name: `${client} to ${provider}${stream ? ', streamed' : ''}` }))));

const HEADERS = [{}, {}, {}, { 'x-quorate-user': 'ada', 'x-quorate-session': 's' }, { 'user-agent': 'claude-cli/2.1.0 (external, cli)' },
  { 'user-agent': 'codex_cli_rs/0.50.0', originator: 'codex_cli_rs' }, { 'x-litellm-tags': 'a' }, { 'x-portkey-trace-id': 'a' }, { 'helicone-session-id': 'a' },
  { 'x-title': 'a' }];

const both = ['input', 'output'];
const GUARDRAILS = {
  redacting: { on: both, check_definitions: true, checks: [{ type: 'pii', action: 'redact', restore: true }, { type: 'secrets', action: 'redact' },
    { type: 'regex', deny: ['\\bEMP-\\d{6}\\b'], action: 'redact' }, { type: 'invisible', action: 'redact' }] },
  blocking: { on: both, answer: 'Not that.', checks: [{ type: 'secrets' }, { type: 'list', words: ['forbidden'] }, { type: 'pii', action: 'log' },
    { type: 'urls', allow_hosts: ['127.0.0.1'], action: 'redact' }] },
  resold: { on: ['output'], checks: [{ type: 'pii', action: 'redact' }, { type: 'json_schema', schema: { type: 'object' }, action: 'log' }] },
};
export const TEAMS = [...Object.keys(GUARDRAILS), 'unguarded'];

export function configuration(url) {
  const target = (provider) => ({ provider, model: MODELS[provider] });
  return [
    { kind: 'org', name: 'all', spec: {} },
    ...TEAMS.map((name) => ({ kind: 'team', name, spec: { org: 'all', record_content: true, record_size: '100MiB', protect_records: name === 'redacting' } })),
    ...Object.entries(GUARDRAILS).map(([name, spec]) => ({ kind: 'guardrail', name, spec: { match: { team: name }, ...spec } })),
    { kind: 'ratecard', name: 'resold', spec: { match: { team: 'resold' }, markup_percent: 50 } },
    // Inputs are sent one at a time, so a single slot that is left open rejects the next one.
    { kind: 'limit', name: 'slot', spec: { match: { org: 'all' }, concurrency: 1 } },
    ...PROVIDERS.flatMap((name, i) => [
      { kind: 'provider', name, spec: { dialect: dialects[name].dialect, base_url: dialects[name].base(url), prices: dialects[name].dialect,
        allow_private: true,
        api_key: { value: 'a-provider-key' }, ...dialects[name].spec } },
      { kind: 'route', name, spec: { targets: [target(name)], retries: { max: 0 }, cache: { tools: true } } },
      { kind: 'route', name: `${name}-first`, spec: { targets: [target(name)], fallbacks: [target(PROVIDERS.at(i - 1))], retries: { max: 0 },
        prompt_cache: { marks: 'always' } } }]),
  ];
}

export const budget = (name) => ({ kind: 'budget', name,
  spec: { match: { org: 'all' }, unit: 'usd', limit: 1000000, window: { every: 'once' }, hosted_tool_allowance: 1 } });

// Returns {pair, team, path, headers, body, responseMutations, after}. The pairs take turns, with one input of another API after every seven.
export function makeInput(seed, number) {
  const random = new Random(seed, number), context = { random, dictionary: dictionaries.request };
  const pair = number % 8 === 0 ? null : PAIRS[(number - Math.ceil(number / 8)) % PAIRS.length];
  const [api, place, models] = pair ? [...CONVERSATIONS[pair.client], [pair.provider, pair.provider, `${pair.provider}-first`]] : random.pick(OTHERS);
  const { path, fields } = place(random.pick(models), pair?.stream ?? random.oneIn(2));
  let document = JSON.parse(JSON.stringify({ ...pickSeed(random, (source) => source.requests[api]), ...fields }));
  // A mutated request is often refused, and then no response is tried. So most inputs mutate only one side.
  const [requestMutations, responseMutations] = random.pick([[1, 0], [2, 0], [4, 0], [1, 1], [0, 1], [0, 1], [0, 1], [0, 2], [0, 4]]);
  for (let i = 0; i < requestMutations; i++) document = mutate(document, context);
  const body = requestMutations > 0 && random.oneIn(30) ? mutateBytes(write(document), random) : write(document);
  return { pair, team: random.pick(TEAMS), path, body, responseMutations, after: random.pick([null, null, null, null, 'repeat', 'repeat', 'continue', 'leave']),
    headers: { 'content-type': 'application/json', 'anthropic-version': '2023-06-01', ...random.pick(HEADERS) } };
}
