// The coverage of budgets, limits and guardrails on the dashboard.
import assert from 'node:assert/strict';
import test from 'node:test';
import { BROWSER, Page } from '../lib/page.mjs';
import { world } from '../lib/provider.mjs';

test('the pages of rules show what they miss', { skip: BROWSER ? false : 'it needs a browser' }, async (t) => {
  const { cluster, url, secret } = await world(t), match = { team: 'a' };
  const amount = { unit: 'usd', limit: 10, window: { every: 'once' } };
  await cluster.apply({ kind: 'budget', name: 'per-user', spec: { match, each: 'user', ...amount } },
    { kind: 'budget', name: 'opus', spec: { match: { ...match, model: 'opus*' }, ...amount } },
    { kind: 'limit', name: 'sessions', spec: { match, each: 'session', requests_per_day: 100 } },
    { kind: 'guardrail', name: 'pii', spec: { match: { 'tag.app': 'mial' }, checks: [{ type: 'pii' }] } });
  for (const headers of [{}, {}, { 'x-quorate-user': 'ann' }]) {
    const r = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}`, ...headers },
      body: JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content: 'Hello' }] }) });
    assert.equal(r.status, 200, await r.text());
  }

  const p = await Page.open(t, `http://127.0.0.1:${cluster.nodes[0].admin}`);
  const nothing = 'Since its last change or a restart, it matched nothing, out of 3 requests', anonymous = '2 (66%) named no user';
  await p.logIn(cluster.token);
  for (const [where, text] of [['guardrails', nothing], ['budgets/per-user', anonymous], ['guardrails/pii', nothing],
    ['limits', '3 (100%) named no session'], ['budgets/opus', nothing], ['budgets', anonymous]]) {
    await p.go(where);
    await p.sees(text);
  }
  await p.isUsable('gaps in coverage');
  await p.shot('coverage');
});
