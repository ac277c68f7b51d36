// The cluster's page shows each region's traffic, money and providers, from both sides of a partition.
import assert from 'node:assert/strict';
import test from 'node:test';
import { chat, chatProvider, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { browserMissing, Page } from '../lib/page.mjs';

test('regions at work, and cut off', { skip: browserMissing, timeout: 600_000 }, async (t) => {
  const c = await Cluster.start({ region: (n) => (n.name === 'n3' ? 'us-east' : 'eu-west') });
  const signal = (nodes, name) => nodes.forEach((n) => n.process?.kill(name));
  t.after(() => { signal(c.nodes, 'SIGCONT'); return c.stop(); });
  const secret = await teamKey(c), [n1, n2, n3] = c.nodes, gateway = await c.addGateway('g1', 'us-east');
  const provider = await chatProvider(t);
  await c.apply(provider.resource('main'),
    { kind: 'model', name: 'main/m', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 0, request_usd: 0.25, max_output_tokens: 100 } },
    { kind: 'budget', name: 'a', spec: { match: { team: 'a' }, unit: 'usd', limit: 1000, window: { every: 'once' } } });
  await c.ready();
  await c.caughtUp(c.nodes);
  const open = async (node) => {
    const page = await Page.open(t, `http://127.0.0.1:${node.admin}`, { token: c.token, height: 1200 });
    await page.go('cluster');
    return page;
  };
  const region = (page, name) => page.tab.getByRole('region', { name, exact: true });
  const shows = (page, name, node, expected) => c.until(`${node} shows ${expected}`, async () => {
    assert.match((await region(page, name).getByRole('row', { name: new RegExp(`^${node} `) }).getByRole('cell').allTextContents()).join('|'), expected);
    return true;
  }, 120_000);
  const p = await open(n1);

  for (const node of [n1, n1, n1, n3, n3, gateway]) assert.equal((await chat(node, secret, 'main/m')).status, 200);
  provider.accepted = 'another key';
  assert.equal((await chat(n3, secret, 'main/m')).status, 502);
  await shows(p, 'eu-west', 'n1', /^connected\|voter\|3\|0\|\$0\.75\|\$[\d.]+\|\$0\.00\|this node/);
  await shows(p, 'us-east', 'n3', /^connected\|voter\|3\|1\|\$0\.50\|/);
  await shows(p, 'us-east', 'g1', /^connected\|gateway\|1\|0\|\$0\.25\|/);
  await region(p, 'eu-west').getByText(/^3 calls$/).waitFor();
  await region(p, 'us-east').getByText('4 calls, 1 failed').waitFor();
  await p.shot('cluster-at-work');

  // To the others, a process that is suspended is one without a link.
  signal([n3, gateway], 'SIGSTOP');
  const { held_usd: usd } = await c.until('its lease is presumed', async () => (await c.admin('GET', 'status/presumed?node=n3')).items[0], 180_000);
  await shows(p, 'us-east', 'n3', /^unreachable\|voter\|≥ 3\|≥ 1\|≥ \$0\.50\|\$0\.00\|\$(?!0\.00)[\d.]+\|.* ago/);
  const presumed = await region(p, 'us-east').getByRole('row', { name: /^n3 / }).locator('.text-bad').textContent();
  assert.ok(Math.abs(presumed.slice(1) - usd) < 0.0051, `${presumed} of ${usd}`);
  await p.sees('No contact with n1');
  await p.isUsable('a region is cut off');
  await p.shot('cluster-cut-off');
  signal([n3, gateway], 'SIGCONT');
  await shows(p, 'us-east', 'n3', /^connected\|.*\|\$0\.00\|[^|]* ago/);
  await p.browser.close();

  signal([n1, n2], 'SIGSTOP');
  const minority = await open(n3);
  await minority.sees('n3 has no contact with a leader');
  await shows(minority, 'eu-west', 'n2', /^unreachable\|voter\|Unknown\|Unknown\|Unknown\|\$/);
  minority.wrong.length = 0; // The overview, which the login opens, got errors without a quorum.
  await minority.shot('cluster-minority');
});
