// Tests that `identity:` finds machine credentials where each cloud's SDKs look: in environment variables, files, and the
// services that they name. Each machine is a node with a different environment. All services are mocked on loopback.
import assert from 'node:assert';
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { identity, hasValidSignature } from '../lib/identity.mjs';
import { provider, world } from '../lib/provider.mjs';

const converse = { output: { message: { role: 'assistant', content: [{ text: 'ok' }] } }, stopReason: 'end_turn', usage: { inputTokens: 1, outputTokens: 1, totalTokens: 2 } };
const gemini = { candidates: [{ content: { role: 'model', parts: [{ text: 'ok' }] }, finishReason: 'STOP' }], usageMetadata: { promptTokenCount: 1, candidatesTokenCount: 1, totalTokenCount: 2 } };
const openai = { id: 'c', object: 'chat.completion', created: 1, model: 'm', choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, finish_reason: 'stop' }], usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 } };
const later = (s) => new Date(Date.now() + s * 1000).toISOString();
const form = (q) => Object.fromEntries(new URLSearchParams(q.body || q.url.split('?')[1]));
const role = (id, s = 3600) => `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>ASIA${id}</AccessKeyId><SecretAccessKey>secret-${id}</SecretAccessKey><SessionToken>session-${id}</SessionToken><Expiration>${later(s)}</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`;

// Each machine has its files, its environment, the mock services' responses and the credentials expected for each cloud.
const machines = (dir) => ({
  'pods of a cluster': {
    files: { 'aws-token': 'pod-token-1', 'azure-token': 'pod-token-2', 'google-token': '{"id": "pod-token-3"}' },
    env: (url) => ({ AWS_WEB_IDENTITY_TOKEN_FILE: `${dir}/aws-token`, AWS_ROLE_ARN: 'arn:aws:iam::1:role/r', AWS_ENDPOINT_URL_STS: `${url}/sts`, GOOGLE_APPLICATION_CREDENTIALS: `${dir}/guest.json`,
      AZURE_TENANT_ID: 'tenant', AZURE_CLIENT_ID: 'client', AZURE_FEDERATED_TOKEN_FILE: `${dir}/azure-token`, AZURE_AUTHORITY_HOST: `${url}/login/` }),
    prepare: (url) => fs.writeFileSync(`${dir}/guest.json`, JSON.stringify({ type: 'external_account', audience: '//iam/pool', subject_token_type: 'urn:ietf:params:oauth:token-type:jwt', token_url: `${url}/google-sts`, service_account_impersonation_url: `${url}/acts`,
      credential_source: { file: `${dir}/google-token`, format: { type: 'json', subject_token_field_name: 'id' } } })),
    answers: {
      '/sts': (q) => { const f = form(q); return { body: f.WebIdentityToken === 'pod-token-1' && f.RoleArn === 'arn:aws:iam::1:role/r' ? role('POD') : '<Error><Message>no</Message></Error>' }; },
      '/google-sts': (q) => ({ access_token: `${form(q).subject_token}-${form(q).audience}`, expires_in: 3599 }),
      '/acts': (q) => ({ accessToken: `ya29.${q.headers.authorization.slice(7)}`, expireTime: later(3600) }),
      '/login/tenant/oauth2/v2.0/token': (q) => ({ access_token: `entra-${form(q).client_assertion}-${form(q).client_id}`, expires_in: 3599 }),
    },
    secret: 'secret-POD', google: 'Bearer ya29.pod-token-3-//iam/pool', azure: 'Bearer entra-pod-token-2-client',
  },
  'containers and sites': {
    files: { 'adc.json': JSON.stringify({ type: 'authorized_user', client_id: 'i', client_secret: 's', refresh_token: 'refresh-1' }) },
    env: (url) => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/task`, AWS_CONTAINER_AUTHORIZATION_TOKEN: 'task-token', GOOGLE_APPLICATION_CREDENTIALS: `${dir}/adc.json`,
      IDENTITY_ENDPOINT: `${url}/msi`, IDENTITY_HEADER: 'site-header' }),
    prepare: (url) => fs.writeFileSync(`${dir}/adc.json`, JSON.stringify({ type: 'authorized_user', client_id: 'i', client_secret: 's', refresh_token: 'refresh-1', token_uri: `${url}/google` })),
    answers: {
      '/task': (q) => (q.headers.authorization === 'task-token' ? { AccessKeyId: 'ASIATASK', SecretAccessKey: 'secret-TASK', Token: 't', Expiration: later(3600) } : { status: 401, body: '' }),
      '/google': (q) => ({ access_token: `ya29.${form(q).refresh_token}`, expires_in: 3599 }),
      '/msi': (q) => ({ access_token: `site-${q.headers['x-identity-header']}-${form(q).resource}`, expires_on: String(Math.floor(Date.now() / 1000) + 3600) }),
    },
    secret: 'secret-TASK', google: 'Bearer ya29.refresh-1', azure: 'Bearer site-site-header-https://cognitiveservices.azure.com',
  },
  'virtual machines': {
    files: { credentials: '[default]\naws_access_key_id = AKIAFILE\naws_secret_access_key = secret-FILE\n' },
    env: (url, host) => ({ AWS_SHARED_CREDENTIALS_FILE: `${dir}/credentials`, GCE_METADATA_HOST: host, AZURE_POD_IDENTITY_AUTHORITY_HOST: url }),
    answers: {
      '/computeMetadata/v1/instance/service-accounts/default/token': (q) => (q.headers['metadata-flavor'] === 'Google' ? { access_token: 'ya29.vm', expires_in: 3599 } : { status: 403, body: '' }),
      '/metadata/identity/oauth2/token': (q) => (q.headers.metadata === 'true' ? { access_token: 'vm-token', expires_in: '86399' } : { status: 400, body: '' }),
    },
    secret: 'secret-FILE', google: 'Bearer ya29.vm', azure: 'Bearer vm-token',
  },
});

test('machine identities are found for AWS, Google and Azure', { timeout: 180000 }, async (t) => {
  const before = { ...process.env };
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-id-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  for (const [name, m] of Object.entries(machines(dir))) {
    await t.test(name, async (tt) => {
      const ids = await identity(tt, m.answers);
      for (const [file, text] of Object.entries(m.files)) fs.writeFileSync(path.join(dir, file), text);
      m.prepare?.(ids.url);
      for (const k of Object.keys(process.env).filter((x) => /^(AWS|AZURE|GOOGLE|GCE|IDENTITY)_/.test(x))) delete process.env[k];
      Object.assign(process.env, { HOME: dir }, m.env(ids.url, ids.host));
      tt.after(() => { for (const k of Object.keys(m.env('', ''))) delete process.env[k]; Object.assign(process.env, before); });
      const p = await provider(tt, { '/converse': () => converse, ':generateContent': () => gemini, '/chat/completions': () => openai });
      const w = await world(tt, { aws: { dialect: 'bedrock', base_url: p.url, aws_region: 'eu-west-1', identity: 'aws' }, google: { dialect: 'gemini', base_url: p.url, identity: 'google' }, azure: { dialect: 'openai', base_url: p.url, identity: 'azure' } });
      for (const cloud of ['aws', 'google', 'azure']) {
        const r = await fetch(`${w.url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${w.secret}` }, body: JSON.stringify({ model: `${cloud}/m`, messages: [{ role: 'user', content: 'hi' }], max_tokens: 5 }) });
        assert.equal(r.status, 200, await r.text());
        if (cloud === 'aws') assert.ok(hasValidSignature(p.asked.at(-1), { secret: m.secret, region: 'eu-west-1', service: 'bedrock' }));
        else assert.equal(p.asked.at(-1).headers.authorization, m[cloud]);
      }
    });
  }
});

test('nodes renew their tokens one at a time', { timeout: 180000 }, async (t) => {
  const first = [];
  let open = 0, most = 0, renewed = 0;
  const give = (r, seconds) => r.end(JSON.stringify({ access_token: 'ya29.t', expires_in: seconds }));
  const service = http.createServer((q, r) => {
    if (first.length < 3) { // Initial fetches are not serialised. Release them together so that all renewals coincide.
      if (first.push(r) === 3) for (const one of first) give(one, 30);
      return;
    }
    most = Math.max(most, ++open);
    setTimeout(() => { open--; renewed++; give(r, 3600); }, 400); // A slow service exposes overlap.
  });
  await new Promise((ok) => { service.listen(0, '127.0.0.1', ok); });
  const url = `http://127.0.0.1:${service.address().port}`, cluster = await Cluster.start({ nodes: 3 });
  t.after(() => { service.close(); return cluster.stop(); });
  await cluster.until('nodes may ask each other', async () => (await cluster.admin('GET', 'cluster')).feature_level >= 6);
  const value = JSON.stringify({ type: 'authorized_user', client_id: 'i', client_secret: 's', refresh_token: 'r', token_uri: `${url}/token` });
  await cluster.apply({ kind: 'provider', name: 'google', spec: { dialect: 'gemini', base_url: url, api_key: { value } } });
  await cluster.until('all have renewed', async () => renewed === 3);
  assert.equal(most, 1);
});
