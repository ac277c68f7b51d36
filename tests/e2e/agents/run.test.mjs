// `quoratectl run`: the environment, signals, the terminal, the end of the key, and the bill.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { Browser } from '../lib/browser.mjs';
import { listen } from '../lib/chat.mjs';
import { binary, freePorts } from '../lib/cluster.mjs';
import { identityProvider, loginCluster } from '../lib/idp.mjs';
import { grant } from '../lib/mcp-client.mjs';
import { ON_TERMINAL } from '../lib/on-terminal.mjs';

const ctl = path.join(path.dirname(binary), 'quoratectl');
// The model costs one cent for each output token.
const SPEND = 'curl -s "$OPENAI_BASE_URL/chat/completions" -H "Authorization: Bearer $OPENAI_API_KEY" -d \'{"model":"sim/echo","max_tokens":1,"messages":[{"role":"user","content":"one two three"}]}\'';
const groups = { ada: ['staff'] };
let cluster, url, parent;

function start(argv, env = {}) {
  const child = spawn(argv[0], argv.slice(1), { cwd: cluster.dir, env: { PATH: `${path.dirname(ctl)}:/usr/bin:/bin`, HOME: cluster.dir, TMPDIR: cluster.dir,
    QUORATE_GATEWAYS: url, QUORATE_KEY: parent, ...env } });
  const r = { child, out: '', err: '' };
  child.stdout.on('data', (d) => { r.out += d; });
  child.stderr.on('data', (d) => { r.err += d; });
  r.done = once(child, 'close').then(([code, signal]) => Object.assign(r, { code, signal }));
  r.prints = (pattern) => cluster.until(`it prints ${pattern}`, async () => pattern.exec(r.out + r.err));
  return r;
}
const run = (script, { env, flags = [], budget = '2usd' } = {}) => start([ctl, 'run', '--budget', budget, ...flags, '--', 'sh', '-c', script], env);
const statusOf = async (key) => (await fetch(`${url}/v1/models`, { headers: { authorization: `Bearer ${key}` } })).status;
const isRefused = (key) => cluster.until('the key is refused', async () => await statusOf(key) === 401);

// Makes a home with these files, and stand-ins for the agents that print what they were started with.
function machine(files = {}) {
  const home = fs.mkdtempSync(path.join(cluster.dir, "an agent's home-"));
  const agents = ['claude', 'codex', 'gemini', 'opencode', 'aider'].map((name) => [`bin/${name}`, '#!/bin/sh\nprintf "%s\\0" "$@" END; env -0']);
  for (const [name, text] of [...Object.entries(files), ...agents]) {
    fs.mkdirSync(path.dirname(path.join(home, name)), { recursive: true });
    fs.writeFileSync(path.join(home, name), text, { mode: 0o700 });
  }
  const env = { HOME: home, TMPDIR: home, PATH: `${home}/bin:${path.dirname(ctl)}:/usr/bin:/bin` };
  const see = async (argv, more) => {
    const r = await start([ctl, 'run', '--budget', '2usd', '--', ...argv], { ...env, ...more }).done, words = r.out.split('\0'), end = words.indexOf('END');
    assert.equal(r.code, 0, r.err);
    return { err: r.err, args: words.slice(0, end), variables: Object.fromEntries(words.slice(end + 1).map((pair) => pair.split(/=(.*)/s, 2))) };
  };
  return { home, env, see };
}

const cases = {
  async 'the program gets a child key for each SDK, and no credential of its parent'() {
    const { secret: token } = await cluster.admin('POST', 'tokens', { name: 'ops', role: 'admin' });
    const env = { QUORATE_TOKEN_FILE: path.join(cluster.dir, 'admin.token'), ADMIN: cluster.token, NAMED: token, HEADER: `Bearer ${parent}`,
      OPENAI_API_KEY: 'sk-own', GOOGLE_API_KEY: 'own', CLAUDE_CODE_USE_BEDROCK: '1', KEPT: 'a=b', QUORATE_GATEWAYS: `http://127.0.0.1:${(await freePorts(1))[0]} ${url}/v1` };
    const r = await start([ctl, 'run', '--budget', '2usd', 'env', '-u', 'HOME', '-0'], env).done;
    const seen = Object.fromEntries(r.out.split('\0').map((pair) => pair.split(/=(.*)/s, 2))), key = seen.QUORATE_KEY;
    assert.equal(r.code, 0, r.err);
    assert.deepEqual([parent, token, cluster.token, 'admin.token', 'GOOGLE_API_KEY', 'BEDROCK', 'HOME='].filter((text) => r.out.includes(text)), []);
    assert.deepEqual([seen.OPENAI_API_KEY, seen.ANTHROPIC_API_KEY, seen.GEMINI_API_KEY, seen.HEADER, seen.KEPT], [key, key, key, `Bearer ${key}`, 'a=b']);
    assert.deepEqual([seen.OPENAI_BASE_URL, seen.ANTHROPIC_BASE_URL, seen.GOOGLE_GEMINI_BASE_URL], [`${url}/v1`, url, url]);
    assert.match(r.err, /^quoratectl: env spent 0 of 2 USD \(ck_\w+\)\nquoratectl: warning: the run's key received no request, or only free and refused ones.*\n$/);
    await isRefused(key);
  },

  async 'a program that fails without a request gets a hint that works'() {
    const picky = 'test -n "$ANTHROPIC_API_KEY" -a -z "$ANTHROPIC_AUTH_TOKEN" || exit 3', { err } = await run(picky, { budget: '1.5usd' }).done;
    assert.match(err, /ended with status 3, perhaps before its first request/);
    const hint = /leave one out: quoratectl (.*) COMMAND\n/.exec(err)[1].split(' '), r = await start([ctl, ...hint, 'sh', '-c', picky]).done;
    assert.equal(r.code, 0, r.err);
    assert.match(r.err, /of 1.5 USD/);
    assert.doesNotMatch(r.err, /ended with status/);
  },

  async 'the variables of all vendors are removed or redirected, but not general tokens'() {
    const table = fs.readFileSync(path.join(process.env.QUORATE_ROOT, 'base/spec/vendor/vendor.def'), 'utf8').split(/^X\(/m), { see } = machine();
    const namesIn = (rows) => rows.flatMap((row) => [...row.matchAll(/_env = "(.*?)"/g)].flatMap((m) => m[1].split(' '))).sort();
    const shell = Object.fromEntries([...namesIn(table), 'ANTHROPIC_API_BASE', 'GEMINI_API_BASE', 'AZURE_API_KEY', 'CO_API_KEY'].map((name) => [name, 'of-the-shell']));
    const { variables } = await see(['codex'], shell), kept = Object.keys(shell).filter((name) => variables[name] === 'of-the-shell');
    assert.deepEqual(kept, namesIn(table.filter((row) => row.includes('is_general'))));
    assert.ok(kept.includes('GITHUB_TOKEN'));
    const own = (await see(['env', 'JINA_API_KEY=given', 'claude'], { GROQ_API_KEY: parent, GROQ_BASE_URL: url })).variables;
    assert.deepEqual([own.JINA_API_KEY, own.GROQ_API_KEY, own.GROQ_BASE_URL], ['given', own.QUORATE_KEY, url]);
  },

  async 'the last refusal is reported, also that of a subagent or a provider'(t) {
    fs.writeFileSync(path.join(cluster.dir, 'miss'), `${SPEND.replace('sim/echo', 'first')}; ${SPEND.replace('sim/echo', 'second')}
      curl -s "$OPENAI_BASE_URL/optional" -H "Authorization: Bearer $OPENAI_API_KEY"`);
    const r = await run('quoratectl run --budget 1 -- sh miss 2>/dev/null').done;
    assert.match(r.err, /^quoratectl: last refusal: Model "second" not found.* \(model_not_found, request \S+\)\nquoratectl: sh spent 0 of/);
    assert.doesNotMatch(r.err, /bypassed/);
    assert.doesNotMatch((await run(SPEND).done).err, /refusal/);
    const picky = http.createServer((q, s) => s.writeHead(400, { 'content-type': 'application/json' }).end('{"error":{"message":"Too odd."}}'));
    await cluster.apply({ kind: 'provider', name: 'picky', spec: { behaves_as: 'openai', base_url: `http://127.0.0.1:${await listen(t, picky)}/v1`, api_key: { value: 'of-the-vendor' } } });
    t.after(() => cluster.ctl('delete', 'provider', 'picky'));
    assert.match((await run(SPEND.replace('sim/echo', 'picky/gpt-4o-mini')).done).err, /last refusal: .*Too odd.*upstream_400/);
  },

  async 'run and connect give an agent the same served model, unless the user has chosen one'(t) {
    const base_url = `http://127.0.0.1:${await listen(t, http.createServer((q, r) => r.writeHead(404).end()))}/v1`;
    const modelOf = ({ args, variables: v }) => v.ANTHROPIC_MODEL ?? v.GEMINI_MODEL ?? JSON.parse(v.OPENCODE_CONFIG_CONTENT).model?.replace('quorate/', '')
      ?? /(?:^--| )model="?([^" ]+)/.exec(args.join(' '))?.[1];
    const { env, see } = machine(), agents = ['claude', 'codex', 'gemini', 'opencode', 'aider'];
    const only = (vendor) => cluster.apply({ kind: 'provider', name: 'only', spec: { behaves_as: vendor, base_url, api_key: { value: 'of-the-vendor' } } });
    assert.match((await see(['claude'])).err, /no provider offers.*--model/);
    t.after(() => cluster.ctl('delete', 'provider', 'only'));
    const [gpt, sonnet] = ['gpt-6.2-sol', 'only/anthropic/claude-sonnet-5.5'];
    for (const [vendor, models] of Object.entries({ openai: [gpt, undefined, gpt, gpt, gpt],
      openrouter: [sonnet, `only/openai/${gpt}`, 'only/google/gemini-3.1-pro-preview', sonnet, sonnet], deepseek: Array(5).fill('deepseek-v4-pro') })) {
      await only(vendor);
      for (const [i, agent] of agents.entries()) {
        const connected = /the model is (\S+);/.exec((await start([ctl, 'connect', agent], env).done).err)?.[1];
        assert.deepEqual([modelOf(await see(vendor === 'deepseek' ? ['env', agent] : [agent])), connected], [models[i], models[i]], `${agent} with ${vendor}`);
      }
    }
    for (const [model, expected] of [['deepseek-flash', undefined], ['gpt-5.5', 'deepseek-v4-pro']]) {
      const own = machine({ '.codex/config.toml': `model = "${model}"`, '.gemini/settings.json': JSON.stringify({ model: { name: model } }),
        '.config/opencode/opencode.json': JSON.stringify({ model: `openai/${model}` }) });
      for (const agent of ['codex', 'gemini', 'opencode']) assert.equal(modelOf(await own.see([agent])), expected, `${agent} set to ${model}`);
      const { variables } = await see(['claude'], { ANTHROPIC_MODEL: model });
      assert.deepEqual([variables.ANTHROPIC_MODEL, variables.ANTHROPIC_DEFAULT_HAIKU_MODEL], [expected ?? model, expected ?? model]);
    }
    for (const vendor of ['anthropic', 'gemini', 'bedrock', 'zai', 'moonshot', 'alibaba', 'minimax', 'mistral', 'xai', 'groq']) {
      await only(vendor);
      assert.match((await start([ctl, 'connect', 'aider'], env).done).out, /^model: "openai\/\S+"$/m, `no usual model of ${vendor} is in the catalogue`);
    }
  },

  async 'aider keeps its model, and sends it to the gateway'() {
    const { see } = machine({ '.aider.conf.yml': 'model: deepseek # An alias.\n' });
    const alias = await see(['aider', '--openai-api-key', parent, 'file']), route = await see(['env', 'aider', '--model=openai/smart']);
    assert.deepEqual([alias.args, alias.variables.USE_LITELLM_PROXY, alias.variables.LITELLM_PROXY_API_BASE], [['file'], 'True', `${url}/v1`]);
    assert.deepEqual([route.args, route.variables.USE_LITELLM_PROXY], [['--model=openai/smart'], undefined]);
    const r = await run('aider', { env: machine({ '.env': `LITELLM_PROXY_API_KEY=${parent}` }).env }).done;
    assert.deepEqual([r.code, /\.env file sets LITELLM_PROXY_API_KEY/.test(r.err)], [2, true], r.err);
  },

  async 'Codex gets the provider of the run behind wrappers, and its own home stays as it is'() {
    const config = `model_provider = "quorate"\n[model_providers.quorate]\nexperimental_bearer_token = "${parent}"\n`;
    const { home, env, see } = machine({ '.codex/config.toml': config, '.codex/work.config.toml': config, '.codex/auth.json': '{}', '.codex/sessions/one': '' });
    for (const argv of [['codex'], ['timeout', '60', 'nice', 'codex'], ['env', `QUORATE_KEY=${parent}`, 'codex'], ['sh', '-c', 'exec env -i PATH="$PATH" codex "$@"', 'sh'],
      ['quoratectl', 'run', '--budget', '1', '--', 'env', 'codex']]) {
      const { args, variables } = await see([...argv, 'exec', '-c', 'model_provider=other', 'a b']);
      assert.deepEqual([args.slice(0, 5), args.at(-1)], [['exec', '-c', 'model_provider=other', '-c', 'model_provider="quorate_run"'], 'a b'], argv.join(' '));
      assert.deepEqual([variables.CODEX_QUORATE_KEY, variables.CODEX_HOME], [variables.QUORATE_KEY, undefined]);
      assert.ok(variables.QUORATE_KEY.startsWith('qk-') && variables.QUORATE_KEY !== parent);
    }
    const r = await run('cd "$CODEX_HOME" && pwd && ls . sessions && cat config.toml work.config.toml', { env }).done;
    assert.deepEqual([r.out.match(/^model_provider = "quorate_run"$/gm).length, r.out.includes(parent), r.out.includes('auth.json'), /^one$/m.test(r.out)], [2, false, false, true]);
    assert.match(r.out, /daemon_auto_start = false/);
    assert.deepEqual([fs.existsSync(r.out.split('\n')[0]), fs.existsSync(`${home}/.codex/sessions/one`), fs.readFileSync(`${home}/.codex/config.toml`, 'utf8')], [false, true, config]);
    assert.equal((await see(['env', 'codex'], { CODEX_HOME: `${home}/.codex` })).variables.CODEX_HOME, fs.realpathSync(`${home}/.codex`));
  },

  async 'wrappers, paths and links do not take an agent past the run'() {
    const { home, see } = machine(), elsewhere = 'ANTHROPIC_BASE_URL=http://127.0.0.1:9';
    fs.symlinkSync('codex', `${home}/bin/cx`);
    for (const argv of [['timeout', '100', `${home}/bin/codex`], ['env', '-i', `${home}/bin/codex`], ['cx'],
      ['nice', '-n', '1', 'env', '-u', 'CODEX_HOME', `${path.basename(home)}/bin/cx`], ['env', `PATH=${home}/bin:/usr/bin:/bin`, 'codex']]) {
      const { args, variables } = await see([...argv, 'exec', '-c', 'model_provider=other']);
      assert.deepEqual(args.slice(2, 5), ['model_provider=other', '-c', 'model_provider="quorate_run"'], argv.join(' '));
      assert.match(variables.CODEX_QUORATE_KEY, /^qk-/);
    }
    for (const flags of [['-i'], ['-u', 'ANTHROPIC_BASE_URL'], [elsewhere]]) {
      assert.equal((await see(['env', ...flags, `${home}/bin/claude`])).variables.ANTHROPIC_BASE_URL, url, flags.join(' '));
    }
    const { args } = await see(['env', '-u', 'codex', '-C', '/usr', 'bin/printf', '%s\\0', `${home}/bin/codex`, 'END']);
    assert.deepEqual(args, [`${home}/bin/codex`], 'the arguments of another program stay as they are');
  },

  async 'without a directory for shims, other programs run, and Codex cannot'(t) {
    const { home, env } = machine(), readOnly = ['unshare', '-rm', 'sh', '-c', 'mount --rbind /tmp /tmp && mount -o remount,bind,ro /tmp && exec "$@"', 'sh'];
    if ((await start([...readOnly, 'true']).done).code !== 0) return t.skip('mount namespaces are not available');
    const within = (...argv) => start([...readOnly, ctl, 'run', '--budget', '1', '--', ...argv], { ...env, HOME: '/dev/null', TMPDIR: '/dev/null' }).done;
    const other = await within('printenv', 'CODEX_HOME'), wrapped = await within('nice', `${home}/bin/codex`);
    assert.deepEqual([other.code, other.out.startsWith('/dev/null/')], [0, true], other.err);
    assert.deepEqual([wrapped.code, wrapped.out, /Set TMPDIR/.test(wrapped.err)], [2, '', true], wrapped.err);
  },

  async 'a script can give an agent a child of the key of the run, but no other key or provider'() {
    const { see } = machine();
    const create = `curl -s "$QUORATE_GATEWAYS/v1/quorate/keys" -H "Authorization: Bearer $QUORATE_KEY" -d '{"amount":"1usd"}' | grep -o 'qk-[^"]*'`;
    const own = (await see(['sh', '-c', `key=$(${create}); GIVEN=$key ANTHROPIC_AUTH_TOKEN=$key claude`])).variables;
    assert.deepEqual([own.ANTHROPIC_AUTH_TOKEN, own.ANTHROPIC_API_KEY], [own.GIVEN, undefined]);
    const other = (await see(['sh', '-c', `GIVEN=$QUORATE_KEY ANTHROPIC_AUTH_TOKEN=${parent} ANTHROPIC_CUSTOM_HEADERS='Authorization: Bearer ${parent}' `
      + 'ANTHROPIC_BASE_URL=http://127.0.0.1:9 CLAUDE_CODE_USE_MANTLE=1 claude'])).variables;
    assert.deepEqual([other.ANTHROPIC_AUTH_TOKEN, other.ANTHROPIC_BASE_URL, other.CLAUDE_CODE_USE_MANTLE, other.ANTHROPIC_CUSTOM_HEADERS], [other.GIVEN, url, undefined, '']);
  },

  async 'opencode keeps only the providers that lead to the gateway'() {
    const at = (baseURL) => ({ options: { baseURL, apiKey: parent, headers: { Authorization: `Bearer ${parent}` } } });
    const { see } = machine({ '.config/opencode/opencode.jsonc': `// Mine.\n${JSON.stringify({ model: 'near/m', provider: { near: at(`${url}/v1`), far: at('http://127.0.0.1:9/v1') } })}`,
      '.local/share/opencode/auth.json': '{"openai": {"type": "oauth"}}' });
    const config = JSON.parse((await see(['env', 'opencode'], { OPENCODE_CONFIG_CONTENT: '{"provider": {}, "share": "disabled", "provider": {}}' })).variables.OPENCODE_CONFIG_CONTENT);
    assert.deepEqual([config.share, [...new Set(config.enabled_providers)]], ['disabled', ['quorate', 'anthropic', 'google', 'near']]);
    assert.deepEqual(config.provider.near.options, { baseURL: `${url}/v1`, apiKey: '{env:QUORATE_KEY}', headers: { Authorization: 'Bearer {env:QUORATE_KEY}' } });
  },

  async 'an agent that cannot be redirected is not started'() {
    const auth = (selectedType) => `/* "selectedType": "gemini-api-key" */ ${JSON.stringify({ security: { auth: { selectedType } } })}`;
    const { home, env } = machine({ '.gemini/settings.json': auth('oauth-personal'), 'project/.gemini/settings.json': auth('gemini-api-key'),
      '.config/opencode/opencode.json': '{"model": "groq/m"}',
      'twice/.gemini/settings.json': '\ufeff{"security": {},\r\n// Pasted.\r\n"security": {"auth": {"selectedType": "vertex-ai"}}}' });
    const links = fs.mkdtempSync(path.join(cluster.dir, 'links-'));
    fs.symlinkSync(`${home}/bin/gemini`, `${links}/g`);
    fs.symlinkSync(`${home}/bin/codex`, `${links}/cx`);
    for (const [argv, reason] of [
      [['sh', '-c', 'cd ~/project && gemini'], /Set security.auth.selectedType .* in \/.*settings.json/], [['nice', `${home}/bin/gemini`], /selectedType/],
      [['codex', 'exec', '--oss'], /'--oss'/], [['env', 'codex', '-m', 'm', 'cloud'], /'cloud'/], [['claude', '--cloud=task'], /'--cloud'/],
      [['sh', '-c', `cd '${links}' && ${links}/g -p hello`], /in place of "oauth-personal". You need no key/],
      [['env', `HOME=${home}/twice`, 'gemini'], /twice\/.gemini\/settings.json/],
      [['sh', '-c', `${links}/cx exec -c model_provider=other`], /'model_provider' cannot be overridden/],
      [['env', 'OPENCODE_CONFIG_CONTENT={"share": {env:SHARE}}', 'opencode'], /not a JSON object/],
      [['sh', '-c', `env -i ${links}/cx`], /'env -i' removes/], [['env', '-i', `PATH=${env.PATH}`, 'sh', '-c', 'claude'], /'env -i' removes/],
      [['env', 'opencode', 'attach'], /'attach'/], [['opencode'], /pass --model/],
    ]) {
      const r = await start([ctl, 'run', '--budget', '1', '--', ...argv], env).done;
      assert.deepEqual([r.code, r.out, reason.test(r.err)], [2, '', true], r.err);
    }
    assert.equal((await start([ctl, 'run', '--budget', '1', '--', 'codex', '-C', 'cloud', 'exec', '--', '--oss'], env).done).code, 0);
  },

  async '--allowance covers hosted tools and more, and the bill is rounded'() {
    const { env } = machine(), script = 'codex; curl -s "$QUORATE_GATEWAYS/v1/quorate/quota" -H "Authorization: Bearer $QUORATE_KEY"';
    const r = await run(script, { env, flags: ['--allowance', '0.25usd'] }).done;
    assert.deepEqual([/web_search/.test(r.out), /"allowance":true/.test(r.out)], [false, true], r.out + r.err);
    assert.match((await run('true', { flags: ['--allowance', '1usd', '--hosted-tools', '1usd'] }).done).err, /remove --hosted-tools/);
    await cluster.apply({ kind: 'model', name: 'sim/lorem', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 1234.567891 } });
    assert.match((await run(SPEND.replace('sim/echo', 'sim/lorem')).done).err, /sh spent 0\.0012 of 2 USD/);
  },

  async '--hosted-tools gives the key an allowance'() {
    const { env } = machine(), script = 'codex; curl -s "$QUORATE_GATEWAYS/v1/quorate/keys/self" -H "Authorization: Bearer $QUORATE_KEY"';
    assert.match((await run(script, { env }).done).out, /web_search="disabled"/);
    const r = await run(script, { env, flags: ['--hosted-tools', '0.25usd'] }).done;
    assert.deepEqual([/web_search/.test(r.out), /tool_allowance":"?0.25/.test(r.out)], [false, true], r.out + r.err);
  },

  async 'nested runs share the budget, and the bill has their tree'() {
    fs.writeFileSync(path.join(cluster.dir, 'spend'), SPEND);
    const r = await run('sh spend; quoratectl run --budget 1 --name worker -- sh -c "sh spend; sh spend; sh spend"; exit 7', { budget: '0.03usd', flags: ['--name', 'job'] }).done;
    assert.deepEqual([r.code, r.out.match(/"choices"/g).length], [7, 3], r.out + r.err);
    assert.match(r.out, /budget_exceeded/);
    assert.match(r.err, /quoratectl: job spent 0.03 of 0.03 USD \(ck_\w+\)\n {2}worker: 0.02 of 1 USD\n$/);
  },

  async 'signals are forwarded, and the exit code is that of the program'() {
    const trapped = run('trap "exit 9" TERM; echo "$QUORATE_KEY"; while :; do sleep 0.05; done');
    const [key] = await trapped.prints(/qk-\S+/);
    trapped.child.kill('SIGTERM');
    assert.equal((await trapped.done).code, 9);
    await isRefused(key);
    assert.equal((await run('kill -KILL $$').done).code, 137);
    assert.equal((await run('kill -INT $$').done).signal, 'SIGINT', 'so that a shell stops its script');
    assert.equal((await run('kill -PIPE $$').done).code, 141, 'no signal stays ignored');
    const missing = await start([ctl, 'run', '--budget', '1', '--', 'no-such-program']).done;
    assert.deepEqual([missing.code, /cannot run no-such-program/.test(missing.err)], [127, true]);
    assert.deepEqual((await cluster.admin('GET', 'child-keys')).items.filter((k) => k.status === 'active'), []);
  },

  async 'the program has the terminal, and gets Ctrl-C once'() {
    fs.writeFileSync(path.join(cluster.dir, 'ask.py'), `import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
print("foreground", os.tcgetpgrp(0) == os.getpgrp(), flush=True)
signal.sigwait([signal.SIGINT])
print("interrupted", flush=True)
print("read", input(), signal.sigtimedwait([signal.SIGINT], 0.3))`);
    const r = start(['python3', '-c', ON_TERMINAL, ctl, 'run', '--budget', '1', '--', 'python3', 'ask.py']);
    await r.prints(/foreground True/);
    r.child.stdin.write('\x03');
    await r.prints(/interrupted/);
    r.child.stdin.write('hello\n');
    await r.prints(/read hello None\s+quoratectl: python3 spent 0 of 1 USD/);
    r.child.stdin.end();
    await r.done;
  },

  async 'a program that stops only itself gives the terminal back to the shell'() {
    const r = start(['python3', '-c', ON_TERMINAL, 'bash', '--norc', '-i']);
    r.child.stdin.write(`quoratectl run --budget 1 -- sh -c 'kill -STOP $$; echo back $((1 + 1))'\n`);
    await r.prints(/Stopped/);
    r.child.stdin.write('fg\n');
    await r.prints(/back 2\s+quoratectl: sh spent 0 of 1 USD/);
    r.child.stdin.end('exit\n');
    await r.done;
  },

  async 'a gateway that hangs does not block Ctrl-C, and one that fails once does not end the renewals'(t) {
    const silent = http.createServer(), asked = once(silent, 'request');
    const waiting = run('echo started', { env: { QUORATE_GATEWAYS: `http://127.0.0.1:${await listen(t, silent)}` } });
    await asked;
    waiting.child.kill('SIGINT');
    assert.deepEqual([(await waiting.done).signal, waiting.out, waiting.err], ['SIGINT', '', '']);

    let renewals = 0;
    const front = http.createServer((q, r) => {
      if (q.url.endsWith('/top-up') && renewals++ === 0) r.writeHead(500).end();
      else q.pipe(http.request(url + q.url, { method: q.method, headers: q.headers }, (a) => a.pipe(r.writeHead(a.statusCode, a.headers))));
    });
    const r = run('exec cat', { flags: ['--expires', '6s'], env: { QUORATE_GATEWAYS: `http://127.0.0.1:${await listen(t, front)}` } });
    await cluster.until('it tries again', async () => renewals > 1);
    r.child.stdin.end();
    assert.equal((await r.done).code, 0);
  },

  async 'a run that is nested too deeply says so'() {
    const r = await run(`${'quoratectl run --budget 1 -- '.repeat(4)}echo started`).done;
    assert.deepEqual([r.code, r.out, /delegate_depth/.test(r.err)], [1, '', true], r.err);
  },

  async 'the key is renewed during the run, and expires if quoratectl is killed'() {
    const r = run('echo "$QUORATE_KEY"; exec cat', { flags: ['--expires', '6s'] }), [key] = await r.prints(/qk-\S+/);
    const expiry = async () => (await (await fetch(`${url}/v1/quorate/keys/self`, { headers: { authorization: `Bearer ${key}` } })).json()).expires_at;
    const first = await expiry();
    await cluster.until('it is renewed', async () => await expiry() > first);
    r.child.kill('SIGKILL');
    await isRefused(key);
    r.child.stdin.end();
  },

  async 'nothing is started without a key'() {
    const plain = await grant(cluster, 'plain', {}), dead = `http://127.0.0.1:${(await freePorts(1))[0]}`;
    for (const [options, code, message] of [
      [{ env: { QUORATE_KEY: plain } }, 1, /key create --team plain --can delegate.*not_allowed/],
      [{ env: { QUORATE_KEY: '' } }, 2, /no key: set QUORATE_KEY/],
      [{ env: { QUORATE_GATEWAYS: dead } }, 3, /cannot create a key for the run/],
      [{ env: { QUORATE_GATEWAYS: `http://127.0.0.1:${cluster.nodes[0].admin}` } }, 1, /does not respond as a gateway/],
      [{ budget: 'plenty' }, 1, /amount/],
      [{ flags: ['--expires', '1s'] }, 2, /--expires/],
    ]) {
      const r = await run('echo started', options).done;
      assert.deepEqual([r.code, r.out, message.test(r.err)], [code, '', true], r.err);
    }
    assert.equal((await start([ctl, 'run', '--budget', '1']).done).code, 2);
  },

  async 'a login stands in for a key'() {
    const env = { QUORATE_KEY: '', QUORATE_GATEWAYS: '' }, login = start([ctl, 'login', '--url', url], env), browser = new Browser();
    const [link] = await login.prints(/http:\S+code=\S+/);
    await browser.submit(await browser.logIn(link, 'ada'), { answer: 'allow' });
    assert.equal((await login.done).code, 0, login.err);
    const r = await run(`${SPEND}; curl -s "$QUORATE_GATEWAYS/v1/quorate/keys/self" -H "Authorization: Bearer $QUORATE_KEY"`, { env }).done;
    assert.match(r.out, /"user":"ada@corp.example"/, r.err);
    assert.match(r.err, /sh spent 0.01 of 2 USD/);
  },

  async 'a run outlasts the tokens of its login, but not the removal of the person'() {
    const r = run('echo "$QUORATE_KEY"; exec cat', { env: { QUORATE_KEY: '', QUORATE_GATEWAYS: '' } }), [key] = await r.prints(/qk-\S+/);
    const read = async () => (await fetch(`${url}/v1/quorate/keys/self`, { headers: { authorization: `Bearer ${key}` } })).json();
    const first = Date.parse((await read()).expires_at);
    await cluster.until('two more tokens have renewed it', async () => Date.parse((await read()).expires_at) >= first + 8000, 60000);
    delete groups.ada;
    await r.prints(/This login has ended/);
    await isRefused(key);
    r.child.stdin.end();
    await r.done;
  },
};

test('quoratectl run', { timeout: 300000 }, async (t) => {
  ({ cluster, url } = await loginCluster(t, async (gateway) => (await identityProvider(t, gateway, groups)).config({ token_lifetime: '8s' }), { nodes: 1 }));
  await cluster.until('all features are on', () => cluster.key({ can: ['delegate'], oidc_group: 'staff' }));
  await cluster.apply({ kind: 'model', name: 'sim/echo', spec: { input_usd_per_mtok: 0, output_usd_per_mtok: 10000, max_output_tokens: 100 } });
  parent = await grant(cluster, 'agents', {}, { can: ['delegate'] });
  for (const [name, each] of Object.entries(cases)) await t.test(name, each);
});
