// A client of the child key API, shared by its tests and its benchmark.
import http from 'node:http';

const agent = new http.Agent({ keepAlive: true });

// Resolves to the status and the JSON body. A node that is down gives status 0.
export const send = (node, secret, method, path, body, headers = {}) => new Promise((ok) => {
  const failed = (e) => ok({ status: 0, body: { error: { code: e.code } } });
  http.request({ host: '127.0.0.1', port: node.gateway, method, path, agent, headers: { authorization: `Bearer ${secret}`, ...headers } }, (r) => {
    let text = '';
    r.on('data', (d) => { text += d; }).on('error', failed).on('end', () => ok({ status: r.statusCode, body: JSON.parse(text), headers: r.headers }));
  }).on('error', failed).end(typeof body === 'string' ? body : JSON.stringify(body));
});

export const keys = (node, secret, method, rest, body, headers) => send(node, secret, method, `/v1/quorate/keys${rest}`, body, headers);

export const ask = (node, secret, model, more = {}, headers = {}) =>
  send(node, secret, 'POST', '/v1/chat/completions', { model, max_tokens: 10, messages: [{ role: 'user', content: 'Hi' }], ...more }, headers);

export const closeConnections = () => agent.destroy();

export const allFeatures = (cluster) => cluster.until('all features are on', async () => {
  const { feature_level: on, feature_level_known: known } = await cluster.admin('GET', 'cluster');
  return on === known;
});
