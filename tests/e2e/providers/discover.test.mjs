// Every way to add a provider gives the same resource, and keys in the environment are used only where that is safe.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { promisify } from 'node:util';
import { freePorts } from '../lib/ports.mjs';

const { QUORATED: quorated, QUORATECTL: quoratectl } = process.env;
const BASE = Object.fromEntries(Object.entries(process.env).filter(([name]) => /^(PATH|.*SAN_OPTIONS)$/.test(name)));
const KEY = 'secret-of-the-vendor', PROXY = 'http://127.0.0.1:9'; // No request is sent.

// Starts a development node with the variables `variablesAt(port)`.
async function develop(t, variablesAt) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-discover-')), [port] = await freePorts(3);
  const node = spawn(quorated, ['--dev', '--dir', dir, '--base-port', `${port}`], { env: { ...BASE, ...variablesAt(port) } }), ended = once(node, 'exit');
  t.after(async () => {
    node.kill('SIGINT');
    await ended;
    fs.rmSync(dir, { recursive: true });
  });
  let out = '';
  node.stderr.on('data', (text) => { out += text; });
  await Promise.race([ended.then(() => assert.fail(out)), new Promise((ok) => node.stdout.on('data', (text) => (out += text).includes('Ctrl-C') && ok()))]);
  const own = { QUORATE_ENDPOINT: `http://127.0.0.1:${port + 1}`, QUORATE_TOKEN_FILE: path.join(dir, 'admin.token'), QUORATE_GATEWAYS: `http://127.0.0.1:${port}` };
  const ctl = async (env, ...args) => (await promisify(execFile)(quoratectl, args, { env: { ...BASE, ...own, ...env } })).stdout;
  const specs = async () => Object.fromEntries(JSON.parse(await ctl({}, 'get', 'providers', '-o', 'json')).filter(({ name }) => name !== 'sim')
    .map(({ name, spec: { api_key: key, ...spec } }) => [name, { ...spec, isSealed: /sealed:/.test(JSON.stringify(key)) }]));
  return { out, port, ctl, specs };
}

test('quorated --dev, provider discover and provider add agree', { timeout: 120000 }, async (t) => {
  const variables = { OPENAI_API_KEY: KEY, OPENAI_BASE_URL: `${PROXY}/v1/`, ANTHROPIC_API_KEY: KEY, ANTHROPIC_BASE_URL: 'https://api.deepseek.com/anthropic',
    AZURE_OPENAI_API_KEY: KEY, AZURE_OPENAI_ENDPOINT: `${PROXY}/`, GEMINI_API_KEY: KEY, GOOGLE_GEMINI_BASE_URL: PROXY, GROQ_API_KEY: KEY, GROQ_BASE_URL: `${PROXY}/openai`,
    AWS_BEARER_TOKEN_BEDROCK: KEY, AWS_REGION: 'eu-west-1', MISTRAL_API_KEY: `${KEY}\n` };
  const expected = Object.fromEntries(Object.entries({
    openai: { dialect: 'openai', base_url: `${PROXY}/v1`, behaves_as: 'openai' },
    anthropic: { dialect: 'anthropic', base_url: variables.ANTHROPIC_BASE_URL },
    azure: { dialect: 'openai', base_url: `${PROXY}/openai/v1`, behaves_as: 'azure' },
    gemini: { dialect: 'gemini', base_url: PROXY, behaves_as: 'gemini' },
    groq: { dialect: 'openai', base_url: `${PROXY}/openai/v1`, behaves_as: 'groq' },
    bedrock: { dialect: 'bedrock', base_url: 'https://bedrock-runtime.eu-west-1.amazonaws.com' },
    mistral: { dialect: 'openai', base_url: 'https://api.mistral.ai/v1' },
  }).map(([name, spec]) => [name, { ...spec, isSealed: true }]));
  const { out, ctl, specs } = await develop(t, () => variables);
  assert.deepEqual(await specs(), expected);
  assert.match(out, /^MISTRAL_API_KEY: added provider mistral at https:\/\/api.mistral.ai\/v1$/m);
  assert.ok(!out.includes(KEY));

  const again = await ctl({ OPENAI_API_KEY: 'another' }, 'provider', 'discover');
  assert.equal(again, 'OPENAI_API_KEY: skipped: provider openai already exists and was left unchanged\n');
  assert.deepEqual(await specs(), expected);

  for (const name of Object.keys(expected)) await ctl({}, 'delete', 'provider', name);
  const report = await ctl(variables, 'provider', 'discover');
  assert.ok(out.includes(report), report);
  assert.deepEqual(await specs(), expected);

  await ctl(variables, 'provider', 'add', 'own', '--vendor', 'mistral');
  await ctl(variables, 'provider', 'add', 'same', '--vendor', 'openai', '--url', `${PROXY}/v1`, '--as-vendor');
  await ctl(variables, 'provider', 'add', 'generic', '--vendor', 'openai', '--url', `${PROXY}/v1`);
  const { own, same, generic } = await specs();
  assert.deepEqual([own, same, generic], [expected.mistral, expected.openai, { dialect: 'openai', base_url: `${PROXY}/v1`, prices: 'openai', isSealed: true }]);
  await assert.rejects(ctl({}, 'provider', 'add', 'x', '--url', PROXY, '--as-vendor'), /needs a known vendor/);
  await assert.rejects(ctl({ XAI_API_KEY: 'qk-of-a-run' }, 'provider', 'add', 'xai'), /holds a Quorate key/);
});

test('general tokens, Quorate keys and the gateway itself are skipped, with the reason', { timeout: 120000 }, async (t) => {
  const general = ['HF_TOKEN', 'DIGITALOCEAN_ACCESS_TOKEN', 'SCW_SECRET_KEY', 'DATABRICKS_TOKEN', 'CLOUDFLARE_API_KEY'];
  const variablesAt = (port) => ({ ...Object.fromEntries(general.map((name) => [name, KEY])), GITHUB_TOKEN: KEY, OPENAI_API_KEY: `qk-${KEY}`, XAI_API_KEY: ' ',
    ANTHROPIC_API_KEY: KEY, ANTHROPIC_BASE_URL: `http://localhost:${port}`, AZURE_OPENAI_API_KEY: KEY, GROQ_API_KEY: KEY, GROQ_BASE_URL: `http://user:${KEY}@127.0.0.1:9`,
    MISTRAL_API_KEY: '<your-key>' });
  const { out, port, ctl, specs } = await develop(t, variablesAt);
  const reasons = { ...Object.fromEntries(general.map((name) => [name, 'other purposes'])), GITHUB_TOKEN: 'closed its API', OPENAI_API_KEY: 'holds a Quorate key',
    ANTHROPIC_API_KEY: 'ANTHROPIC_BASE_URL points at this gateway', AZURE_OPENAI_API_KEY: 'URL is unknown', GROQ_API_KEY: 'GROQ_BASE_URL is not', MISTRAL_API_KEY: 'placeholder' };
  for (const text of [out, await ctl(variablesAt(port), 'provider', 'discover')]) {
    for (const [name, reason] of Object.entries(reasons)) assert.match(text, new RegExp(`^${name}: skipped: .*${reason}`, 'm'));
    assert.ok(!text.includes(KEY) && !text.includes('XAI'), text);
  }
  assert.deepEqual(await specs(), {});
});
