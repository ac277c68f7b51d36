// Tests provider credentials: key rotation, AWS signatures, and tokens from the identity services of three clouds. All services
// are mocked.
import assert from 'node:assert';
import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { identity, hasValidSignature } from '../lib/identity.mjs';
import { provider, world } from '../lib/provider.mjs';

const openai = { id: 'c', object: 'chat.completion', created: 1, model: 'm', choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, finish_reason: 'stop' }], usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 } };
const converse = { output: { message: { role: 'assistant', content: [{ text: 'ok' }] } }, stopReason: 'end_turn', usage: { inputTokens: 1, outputTokens: 1, totalTokens: 2 } };
const gemini = { candidates: [{ content: { role: 'model', parts: [{ text: 'ok' }] }, finishReason: 'STOP' }], usageMetadata: { promptTokenCount: 1, candidatesTokenCount: 1, totalTokenCount: 2 } };

test('providers are called with valid credentials', { timeout: 120000 }, async (t) => {
  const { privateKey, publicKey } = crypto.generateKeyPairSync('rsa', { modulusLength: 2048 });
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-cred-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  let tokens = 0, life = 3600, google = 200, skewMs = 0;
  const ids = await identity(t, {
    '/google': ({ body }) => {
      const [head, claims, signature] = new URLSearchParams(body).get('assertion').split('.');
      const payload = JSON.parse(Buffer.from(claims, 'base64url'));
      const good = crypto.verify('sha256', Buffer.from(`${head}.${claims}`), publicKey, Buffer.from(signature, 'base64url'));
      const now = Date.now() + skewMs;
      const fresh = Math.abs(payload.iat * 1000 - now) < 60000;
      if (google !== 200 || !good || !fresh) return { status: good && fresh ? google : 400, headers: { date: new Date(now).toUTCString() }, body: JSON.stringify({ error: 'invalid_grant', error_description: good ? 'Token must be a short-lived token' : 'Invalid JWT Signature.' }) };
      tokens++;
      return { access_token: `ya29.${tokens}`, expires_in: life, token_type: 'Bearer' };
    },
    '/tenant-1/oauth2': ({ body }) => ({ access_token: `entra-${new URLSearchParams(body).get('client_secret')}`, expires_in: 3599 }),
    '/latest/api/token': () => ({ body: 'session-1' }),
    '/latest/meta-data/iam/security-credentials/role-1': ({ headers }) => ({ Code: 'Success', AccessKeyId: 'ASIAHOST', SecretAccessKey: 'host-secret', Token: headers['x-aws-ec2-metadata-token'], Expiration: new Date(Date.now() + 3600000).toISOString() }),
    '/latest/meta-data/iam/security-credentials/': () => ({ body: 'role-1' }),
  });
  const account = (name) => JSON.stringify({ type: 'service_account', client_email: name, token_uri: `${ids.url}/google`, private_key: privateKey.export({ type: 'pkcs8', format: 'pem' }) }, null, 2);
  Object.assign(process.env, { AWS_EC2_METADATA_SERVICE_ENDPOINT: ids.url, HOME: dir, ROTATED_API_KEY: 'good-2' });
  for (const k of Object.keys(process.env).filter((x) => /^AWS_(ACCESS|SECRET|SESSION|PROFILE|SHARED|ROLE|WEB|CONTAINER|REGION)/.test(x))) delete process.env[k];

  const refusals = { 'bad-1': 401, poor: 429, odd: 403 };
  const p = await provider(t, {
    '/picky/': ({ headers, body }) => {
      if (headers.authorization === 'Bearer of-xai') return { status: 400, body: { code: 'Client specified an invalid argument', error: 'Incorrect API key provided: of***ai.' } };
      if (headers.authorization === 'Bearer of-google') return { status: 400, body: [{ error: { code: 400, message: 'API key expired.', details: [{ reason: 'API_KEY_INVALID' }] } }] };
      if (headers.authorization === 'Bearer at-its-limit') return { status: 400, body: { error: { message: 'Billing hard limit has been reached', code: 'billing_hard_limit_reached' } } };
      return body.model === 'm' ? openai : { status: 400, body: { error: { message: body.model, type: 'invalid_request_error', param: 'spend_limit', code: null } } };
    },
    '/chat/completions': ({ headers }) => {
      const status = refusals[headers.authorization?.replace('Bearer ', '')];
      return status ? { status, body: { error: { message: 'no', code: status === 429 ? 'insufficient_quota' : 'x' } } } : openai;
    },
    '/converse': ({ headers }) => (headers['x-amz-date'] ? converse : { status: 403, body: { message: 'unsigned' } }),
    ':generateContent': ({ headers }) => (headers.authorization === 'Bearer ya29.0' ? { status: 401, body: { error: { message: 'no' } } } : gemini),
  });
  const w = await world(t, {
    turns: { dialect: 'openai', base_url: `${p.url}/v1`, api_keys: [{ value: 'bad-1' }, { env: 'ROTATED_API_KEY' }, { value: 'poor' }, { value: 'odd' }, { env: 'LACKING_API_KEY' }] },
    picky: { dialect: 'openai', base_url: `${p.url}/picky`, api_keys: ['of-xai', 'of-google', 'at-its-limit', 'good-1', 'good-2'].map((value) => ({ value })) },
    role: { dialect: 'bedrock', base_url: p.url, aws_region: 'eu-west-1', api_key: { value: JSON.stringify({ Credentials: { AccessKeyId: 'ASIAROLE', SecretAccessKey: 'role-secret', SessionToken: 'role-session' }, AssumedRoleUser: { Arn: 'arn' } }, null, 4) } },
    aws: { dialect: 'bedrock', base_url: p.url, aws_region: 'eu-west-1', api_key: { value: 'AKIDEXAMPLE:wJalrXUtnFEMI/K7MDENG' } },
    host: { dialect: 'bedrock', base_url: p.url, aws_region: 'us-west-2', identity: 'aws' },
    vertex: { dialect: 'gemini', base_url: `${p.url}/v1/projects/p/locations/l/publishers/google`, api_key: { value: account('one') } },
    entra: { dialect: 'openai', base_url: `${p.url}/openai/v1`, api_key: { value: JSON.stringify({ clientId: 'c', clientSecret: 'hush', tenantId: 'tenant-1', activeDirectoryEndpointUrl: ids.url }) } },
  });
  const ask = async (model) => {
    const r = await fetch(`${w.url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${w.secret}` }, body: JSON.stringify({ model, messages: [{ role: 'user', content: 'hi' }], max_tokens: 5 }) });
    return { status: r.status, body: await r.json() };
  };
  const good = async (model) => { const r = await ask(model); assert.equal(r.status, 200, JSON.stringify(r.body)); };
  const status = async (name) => (await w.cluster.admin('GET', 'status/providers')).items.filter((i) => i.provider === name);

  await t.test('a rejected key cools down and the next key is used', async () => {
    for (let i = 0; i < 8; i++) await good('turns/m');
    const keys = p.asked.filter((a) => a.body.messages[0].content === 'hi').map((a) => a.headers.authorization);
    for (const k of Object.keys(refusals)) assert.equal(keys.filter((x) => x === `Bearer ${k}`).length, 1, k);
    const statuses = await status('turns');
    assert.deepEqual(statuses.map((i) => i.state), ['refused', 'ok', 'refused', 'refused', 'unusable']);
    assert.equal(statuses[1].credential, 'env ROTATED_API_KEY');
    assert.doesNotMatch(JSON.stringify(statuses), /bad-1|good-2|poor/);
  });
  await t.test('a 400 cools a key down if it concerns the account, but not if it echoes client input', async () => {
    for (let i = 0; i < 5; i++) await good('picky/m');
    for (const repeated of ['Unknown:spend_limit', 'Unknown:"code":"insufficient_quota"']) assert.equal((await ask(`picky/${repeated}`)).status, 400, repeated);
    assert.deepEqual((await status('picky')).map((i) => i.state), ['refused', 'refused', 'refused', 'ok', 'ok']);
  });
  await t.test('AWS: the output of `aws sts assume-role` works as a credential', async () => {
    await good('role/anthropic.claude-x-v1:0');
    assert.equal(p.asked.at(-1).headers['x-amz-security-token'], 'role-session');
    assert.ok(hasValidSignature(p.asked.at(-1), { secret: 'role-secret', region: 'eu-west-1', service: 'bedrock' }));
  });
  await t.test('AWS: requests are signed with a static key or with the instance role', async () => {
    await good('aws/anthropic.claude-x-v1:0');
    assert.ok(hasValidSignature(p.asked.at(-1), { secret: 'wJalrXUtnFEMI/K7MDENG', region: 'eu-west-1', service: 'bedrock' }));
    await good('host/anthropic.claude-x-v1:0');
    assert.equal(p.asked.at(-1).headers['x-amz-security-token'], 'session-1');
    assert.ok(hasValidSignature(p.asked.at(-1), { secret: 'host-secret', region: 'us-west-2', service: 'bedrock' }));
  });
  await t.test('Google and Azure: credentials are exchanged for bearer tokens', async () => {
    await good('vertex/gemini-x');
    assert.match(p.asked.at(-1).headers.authorization, /^Bearer ya29\./);
    assert.equal(p.asked.at(-1).url, '/v1/projects/p/locations/l/publishers/google/models/gemini-x:generateContent');
    await good('entra/gpt-x');
    assert.equal(p.asked.at(-1).headers.authorization, 'Bearer entra-hush');
  });
  const change = async (name) => {
    const { credential } = (await status('vertex'))[0];
    await w.cluster.admin('PATCH', 'providers/vertex', { api_key: { value: account(name) } });
    await w.cluster.until('it is another one', async () => { const [i] = await status('vertex'); return i.credential !== credential && i.state !== 'waiting'; });
  };
  await t.test('a token is renewed before it expires, and a failed renewal is reported', async () => {
    life = 4;
    await change('two');
    const first = tokens;
    await w.cluster.until('it is renewed', async () => tokens > first + 1);
    google = 500;
    await w.cluster.until('that it fails is told', async () => (await status('vertex'))[0].why?.includes('returned status 500'));
    google = 200;
    life = 3600;
    await w.cluster.until('it is well again', async () => (await status('vertex'))[0].why === undefined);
    await good('vertex/gemini-x');
  });
  await t.test('clock skew against the identity service is corrected', async () => {
    skewMs = -3600000;
    await change('three');
    assert.equal((await status('vertex'))[0].why, undefined);
    await good('vertex/gemini-x');
    skewMs = 0;
  });
  await t.test('a rejected service account reports the reason', async () => {
    google = 401;
    await change('four');
    const r = await ask('vertex/gemini-x');
    assert.equal(r.status, 502);
    assert.match(r.body.error.message, /identity service returned status 401: invalid_grant/);
    assert.doesNotMatch(w.cluster.logs(), /PRIVATE|hush|host-secret/);
  });
});
