// One server that is both a provider and the source of a price list in LiteLLM's format.
import { once } from 'node:events';
import http from 'node:http';
import { text } from 'node:stream/consumers';

// A response has 100,000 input tokens, of which 40,000 are cached, and 10,000 output tokens. At the first prices that is $0.24.
const USAGE = { prompt_tokens: 100000, completion_tokens: 10000, total_tokens: 110000, prompt_tokens_details: { cached_tokens: 40000 } };

export const listAt = (times) => Object.fromEntries(['acme-1', 'acme-idle'].map((name) => [name, {
  litellm_provider: 'openai', mode: 'chat', max_input_tokens: 200000, max_output_tokens: 20000,
  input_cost_per_token: Number(`${2 * times}e-6`), cache_read_input_token_cost: Number(`${5 * times}e-7`), output_cost_per_token: Number(`${times}e-5`),
}]));

export const eventsOf = async (cluster, type) => (await cluster.admin('GET', 'events?follow=false')).items.filter((e) => e.type === type);

// With `usage` set to null, the responses break off.
export async function priceFeed(t, cluster) {
  const it = { list: listAt(1), downloads: 0, usage: USAGE };
  const server = http.createServer(async (req, res) => {
    const body = await text(req);
    res.setHeader('content-type', 'application/json');
    if (req.url === '/prices.json') {
      it.downloads++;
      return res.end(JSON.stringify(it.list));
    }
    if (it.usage === null) return res.write('{', () => res.destroy());
    return res.end(JSON.stringify({ id: 'c', object: 'chat.completion', model: JSON.parse(body).model, usage: it.usage,
      choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }] }));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => { server.closeAllConnections(); server.close(); });
  const url = `http://127.0.0.1:${server.address().port}`;
  it.provider = (name, more) => ({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `${url}/v1`, prices: 'openai', ...more } });
  it.feed = (more) => ({ kind: 'pricefeed', name: 'litellm', spec: { url: `${url}/prices.json`, every: '1s', ...more } });
  it.chat = async (key, model, node = cluster.nodes.find((n) => n.process), headers = {}) => {
    const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${key.secret}`, ...headers },
      body: JSON.stringify({ model, max_tokens: 10000, service_tier: 'default', messages: [{ role: 'user', content: 'Hi' }] }) });
    return { status: r.status, cost: r.headers.get('x-quorate-cost-usd'), body: await r.json() };
  };
  it.priced = (input) => cluster.until(`input costs ${input}`, async () => (await cluster.admin('GET', 'prices?model=main/acme-1')).items[0]?.input_usd_per_mtok === input);
  it.reported = (requests) => cluster.until('the usage is reported', async () => (await cluster.admin('GET', 'usage?total=true')).total.requests >= requests);
  return it;
}
