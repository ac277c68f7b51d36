// The token exchanges and KMS calls of a node equal those of the official SDKs against the same server.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { azureManagedIdentityTokenProvider, gcpIDTokenProvider, k8sServiceAccountTokenProvider } from 'openai/auth/index';
import { succeeded } from '../lib/backup.mjs';
import { chat, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { here } from '../lib/here.mjs';
import { AWS, IDS, MODELS, run, Services, tokenFor, wrap } from '../lib/keyless.mjs';
import { listsMissing } from '../lib/vendors/simulator.mjs';

const python = path.resolve(here, '../../build/python-kms/bin/python');
const skip = fs.existsSync(python) ? listsMissing : 'the SDKs are not installed: script/test --only keyless-sdks';
const HEADERS = ['content-type', 'anthropic-beta', 'x-api-key', 'x-amz-target', 'x-amz-security-token', 'metadata', 'metadata-flavor'];
const messages = [{ role: 'user', content: 'hi' }];

test('calls equal those of the SDKs', { skip, timeout: 600000 }, async (t) => {
  const s = await Services.start(t), c = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  const [n] = c.nodes, secret = await teamKey(c), plaintext = 'fbff'.repeat(16);
  const sdk = async (service, more) => succeeded(await run(python, [path.join(here, 'lib/kms_sdks.py'), service], { input: JSON.stringify({ url: s.url, plaintext, ...AWS, ...more }) }));
  // The server checks the credentials. Google's SDK adds $alt, which only chooses how enums are written.
  async function calls(filter, action) {
    s.log = [];
    await action();
    return s.log.filter(filter).map((call) => [call.method, call.path, { ...call.query, $alt: null }, HEADERS.map((name) => call.headers[name]), call.body]);
  }
  async function same(count, filter, ours, theirs) {
    const expected = await calls(filter, theirs);
    assert.equal(expected.length, count);
    assert.deepEqual(await calls(filter, ours), expected);
  }

  for (const [service, key] of Object.entries(s.keys)) {
    await t.test(`the KMS of ${service}`, () => same(2, (call) => call.method === 'POST' && call.headers.authorization,
      async () => succeeded(await wrap(key, plaintext)), () => sdk(service, { key, token: tokenFor(service === 'azure' ? 'https://vault.azure.net' : 'google') })));
  }

  // OpenAI's SDK has fixed hosts, so its transport sends everything to the loopback server.
  const local = { fetch: (url, init) => fetch(s.url + new URL(url).pathname + new URL(url).search, init) };
  const isCompared = (call) => !/^\/latest\/|\/models$/.test(call.path);
  const subjects = { file: k8sServiceAccountTokenProvider(process.env.OPENAI_IDENTITY_TOKEN_FILE), google: gcpIDTokenProvider(undefined, local),
    azure: azureManagedIdentityTokenProvider('api://gateway', local), aws: { tokenType: 'jwt', getToken: () => sdk('sts') } };
  for (const [identity, provider] of Object.entries(subjects)) {
    await t.test(`OpenAI with ${identity}`, () => same(identity === 'file' ? 2 : 3, isCompared, async () => {
      await c.apply(s.provider('openai', identity));
      assert.equal((await chat(n, secret, `openai-${identity}/${MODELS.openai}`)).status, 200);
    }, () => new OpenAI({ ...local, baseURL: `${s.url}/v1`, workloadIdentity: { identityProviderId: IDS.openai.identity_provider_id, serviceAccountId: IDS.openai.service_account_id, provider } })
      .chat.completions.create({ model: MODELS.openai, messages })));
  }

  for (const [name, id] of Object.entries(IDS.anthropic)) process.env[`ANTHROPIC_${name.toUpperCase()}`] = id;
  async function ask(client, model) {
    for (const flags of [undefined, 'context-management-2025-06-27', 'oauth-2025-04-20']) {
      await client.messages.create({ model, max_tokens: 16, messages }, { headers: { 'anthropic-beta': flags } });
    }
  }
  await t.test('Anthropic', () => same(4, isCompared, async () => {
    await c.apply(s.provider('anthropic', 'file'));
    await ask(new Anthropic({ baseURL: c.gatewayUrl(n), apiKey: secret }), `anthropic-file/${MODELS.anthropic}`);
  }, () => ask(new Anthropic({ ...local, baseURL: s.url }), MODELS.anthropic)));
});
