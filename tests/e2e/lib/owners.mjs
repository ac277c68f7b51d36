// Makes keys for their owners through LiteLLM's management routes and through an import, and reads back their prompts.
import assert from 'node:assert/strict';
import { applyImport, runImport } from './litellm-import.mjs';

// Like People.call(), it returns the body with the status as `code`.
export async function gateway(cluster, secret, route, body, headers) {
  const r = await fetch(`${cluster.gatewayUrl(cluster.nodes[0])}/${route}`,
    { method: body ? 'POST' : 'GET', headers: { authorization: `Bearer ${secret}`, ...headers }, body: JSON.stringify(body) });
  return Object.assign(await r.json(), { code: r.status, id: r.headers.get('x-request-id') });
}

export async function portal(cluster, route, body) {
  const r = await gateway(cluster, cluster.token, route, body);
  assert.equal(r.code, 200, `${route}: ${JSON.stringify(r)}`);
  return r;
}

export const chat = (cluster, secret, more, headers) => gateway(cluster, secret, 'v1/chat/completions',
  { model: 'sim/echo', max_tokens: 5, messages: [{ role: 'user', content: 'private words' }], ...more }, headers);

export const storedKey = async (cluster, hash) => (await cluster.admin('GET', 'keys')).items.find((k) => k.spec.annotations?.['litellm/id'] === hash);

// The keys' team then records prompts, and may use the simulator.
export async function importTables(t, cluster, tables, settings = '{}') {
  await applyImport(cluster, runImport(t, `model_list: []\nlitellm_settings: ${settings}\n`, { tables }));
  await cluster.admin('PATCH', 'teams/litellm', { record_content: true, models: null });
  await cluster.caughtUp();
}

export async function isReadable(cluster, id) {
  const record = await cluster.admin('GET', `requests/${id}`).catch((e) => assert.match(e.message, /: 404 /));
  return JSON.stringify(record ?? '').includes('private words');
}

// Sends a prompt, and returns the id of its record once that can be read.
export async function recordPrompt(cluster, secret, more) {
  const { code, id } = await chat(cluster, secret, more);
  assert.equal(code, 200);
  await cluster.until('the prompt is recorded', () => isReadable(cluster, id));
  return id;
}

export async function eraseUser(cluster, name) {
  const r = await cluster.ctl('erase', 'user', name);
  assert.equal(r.code, 0, r.err);
  await cluster.caughtUp();
  return r.out;
}
