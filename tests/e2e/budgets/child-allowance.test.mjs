// A child key's own allowance for hosted tools never weakens a budget that has none.
import assert from 'node:assert/strict';
import test, { after } from 'node:test';
import { allFeatures, closeConnections, keys, send } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { provider } from '../lib/provider.mjs';

const vendor = await provider({ after }, {
  '/messages': () => ({ id: 'm', type: 'message', role: 'assistant', model: 'm', stop_reason: 'end_turn', content: [{ type: 'text', text: 'Hi' }],
    usage: { input_tokens: 1000, output_tokens: 10, server_tool_use: { web_search_requests: 1 } } }),
});
const cluster = await Cluster.start({ nodes: 1 }), [node] = cluster.nodes;
after(async () => { closeConnections(); await cluster.stop(); });
await allFeatures(cluster);
await cluster.apply( // Each search may fill the context, which costs at least 5 USD.
  { kind: 'provider', name: 'p', spec: { dialect: 'anthropic', base_url: `${vendor.url}/v1`, behaves_as: 'anthropic', api_key: { value: 'k' } } },
  { kind: 'model', name: 'p/m', spec: { input_usd_per_mtok: 5, output_usd_per_mtok: 25, max_input_tokens: 1000000, max_output_tokens: 4000 } });

async function root(team, spec) {
  await cluster.apply({ kind: 'team', name: team, spec: {} },
    ...spec ? [{ kind: 'budget', name: `${team}-all`, spec: { match: { team }, unit: 'usd', window: { every: 'once' }, ...spec } }] : []);
  const { secret } = await cluster.key({ team, can: ['delegate'] });
  await cluster.until('the key is known', async () => (await send(node, secret, 'GET', '/v1/models')).status === 200);
  return secret;
}
const create = (parent, more = {}) => keys(node, parent, 'POST', '', { amount: '2usd', ...more });
const OWN = { own_tool_allowance: '0.5usd' };
const search = (child, limit = { max_uses: 8 }) => send(node, child.body.key, 'POST', '/v1/messages', { model: 'p/m', max_tokens: 1000,
  messages: [{ role: 'user', content: 'Search.' }], tools: [{ type: 'web_search_20250305', name: 'web_search', ...limit }] });
function refused({ status, body }, expected, text) {
  assert.equal(status, expected, JSON.stringify(body));
  assert.match(body.error.message, text);
}

test('without a budget above it, or under one with an allowance, any search is served', async () => {
  for (const parent of [await root('free'), await root('allowing', { limit: 5, hosted_tool_allowance: 0.1 })]) {
    const child = await create(parent, OWN);
    assert.equal(child.body.tool_allowance, '0.5');
    assert.deepEqual([(await search(child)).status, (await search(child, {})).status], [200, 200]);
  }
});

test('a budget without an allowance reserves the bound of the tool', async () => {
  const parent = await root('rich', { limit: 500 }), child = await create(parent, OWN);
  assert.equal((await search(child)).status, 200);
  assert.equal((await search(await create(child.body.key))).status, 200, 'a descendant inherits the allowance');
  refused(await search(child, {}), 400, /rich-all/);
  refused(await search(await create(parent)), 429, /--allowance/);
  refused(await search(await create(await root('poor', { limit: 5 }), OWN)), 429, /budget poor-all .*set allowance on the budget poor-all/);
});

test('an allowance is refused where nothing would reserve the bound', async () => {
  const parent = await root('strict', { limit: 500 });
  refused(await create(parent, { tool_allowance: 0.5 }), 403, /the budget strict-all has no hosted_tool_allowance/);
  refused(await create(parent, { ...OWN, set_aside: true }), 403, /the budget strict-all has no hosted_tool_allowance/);
  refused(await create((await create(parent)).body.key, OWN), 403, /the child key ck_\w+ has no allowance/);
});
