// Runs OpenTofu with LiteLLM's provider: apply, an empty plan, a change and destroy.
// The provider is not downloaded. Put a build of ncecere/terraform-provider-litellm into build/terraform-provider.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { promisify } from 'node:util';
import { here } from '../lib/here.mjs';
import { provider, world } from '../lib/provider.mjs';

const program = path.resolve(here, '../../build/conda-opentofu/bin/tofu'), plugins = path.resolve(here, '../../build/terraform-provider');
const skip = !fs.existsSync(plugins) && 'there is no build/terraform-provider';

function workspace(t, variables = {}) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-tofu-')), settings = path.join(dir, 'tofurc');
  t.after(() => fs.rmSync(dir, { recursive: true }));
  fs.copyFileSync(path.join(here, 'migration/terraform.tf'), path.join(dir, 'main.tf'));
  fs.writeFileSync(path.join(dir, 'terraform.tfvars.json'), JSON.stringify(variables));
  // With an override, OpenTofu needs no `init`, and asks no registry.
  fs.writeFileSync(settings, `provider_installation {\n  dev_overrides {\n    "registry.terraform.io/ncecere/litellm" = ${JSON.stringify(plugins)}\n  }\n}\n`);
  const env = { HOME: dir, TF_CLI_CONFIG_FILE: settings, TF_INPUT: '0', CHECKPOINT_DISABLE: '1' };
  return async (command, ...args) => (await promisify(execFile)(program, [command, '-no-color', ...args], { cwd: dir, env })).stdout;
}

test('OpenTofu reads the configuration', async (t) => {
  assert.equal(await workspace(t)('fmt', '-check', '-diff', 'main.tf'), '');
});

test('OpenTofu manages a model, a team, a user, a member and a key', { skip }, async (t) => {
  const vendor = await provider(t, { '/chat/completions': () => ({ choices: [{ index: 0, message: { role: 'assistant', content: 'hi' }, finish_reason: 'stop' }],
    usage: { prompt_tokens: 5, completion_tokens: 1, total_tokens: 6 } }) });
  const { cluster, url } = await world(t);
  await cluster.admin('PUT', 'settings/management', { serve: true, allow_private_models: true });
  const tofu = workspace(t, { gateway: url, token: cluster.token, vendor: `${vendor.url}/v1` });
  const read = (where) => cluster.admin('GET', `adapter/${where}`);
  const ask = async (secret) => (await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
    body: JSON.stringify({ model: 'small', max_tokens: 1, messages: [{ role: 'user', content: 'hi' }] }) })).status;
  let secret;
  for (const [limit, summary] of [[10, /5 added, 0 changed, 0 destroyed/], [20, /0 added, 5 changed, 0 destroyed/]]) {
    assert.match(await tofu('apply', '-auto-approve', `-var=limit=${limit}`), summary);
    assert.match(await tofu('plan', `-var=limit=${limit}`), /No changes/);
    secret ??= JSON.parse(await tofu('output', '-json')).key.value;
    assert.equal(await ask(secret), 200);
    assert.equal((await read(`key/info?key=${secret}`)).info.max_budget, limit);
  }
  assert.match(await tofu('destroy', '-auto-approve', '-var=limit=20'), /5 destroyed/);
  assert.equal(await ask(secret), 401);
  assert.deepEqual([await read('team/list'), (await read('user/list')).users, (await read('model/info')).data], [[], [], []]);
});
