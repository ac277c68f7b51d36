// Requests for a long answer in each client API, and keys with a small hard budget.
export const STORY = 'Write a long story about a lighthouse.';
const messages = [{ role: 'user', content: STORY }];

// Each returns a path and a body. @limit may be undefined.
export const APIS = {
  chat: (model, limit) => ['/v1/chat/completions', { model, messages, max_completion_tokens: limit }],
  responses: (model, limit) => ['/v1/responses', { model, input: STORY, max_output_tokens: limit }],
  messages: (model, limit) => ['/v1/messages', { model, messages, max_tokens: limit ?? 4096 }],
  gemini: (model, limit) => [`/v1beta/models/${model}:generateContent`,
    { contents: [{ role: 'user', parts: [{ text: STORY }] }], generationConfig: { maxOutputTokens: limit } }],
};

let teams = 0;

// Resolves to {secret, send, list} for a new team with a budget of @usd.
export async function capped(cluster, usd, key = {}) {
  const team = `capped-${++teams}`, url = cluster.gatewayUrl(cluster.nodes[0]);
  await cluster.apply({ kind: 'team', name: team, spec: {} },
    { kind: 'budget', name: team, spec: { match: { team }, unit: 'usd', limit: usd, window: { every: 'once' }, clamp: true } });
  const { secret } = await cluster.key({ team, ...key });
  const headers = { authorization: `Bearer ${secret}` };
  await cluster.until('the key is known', async () => (await fetch(`${url}/v1/models`, { method: 'HEAD', headers })).ok);
  return {
    secret,
    async send([path, body], more = {}) {
      const r = await fetch(url + path, { method: 'POST', headers, body: JSON.stringify({ ...body, ...more }) });
      let text = '';
      try {
        for await (const piece of r.body) text += Buffer.from(piece);
      } catch {
        text += '(aborted)';
      }
      return { status: r.status, text, cost: Number(r.headers.get('x-quorate-cost-usd') ?? NaN), limit: r.headers.get('x-quorate-max-tokens') };
    },
    async list(provider) {
      const { data } = await (await fetch(`${url}/v1/models`, { headers })).json();
      return data.filter((m) => m.owned_by === provider).map((m) => m.id.slice(provider.length + 1));
    },
  };
}
