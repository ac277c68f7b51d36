// Runs the migration guide's commands (quoratectl import litellm) on PostgreSQL, with the schema of LiteLLM's own migrations.
// END_USERS sets the size of the large database, which has a tenth as many keys.
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { promisify } from 'node:util';
import { Cluster } from '../lib/cluster.mjs';
import { blocksOf } from '../lib/examples.mjs';
import { provider } from '../lib/provider.mjs';
import { python } from '../lib/python.mjs';

const END_USERS = Number(process.env.END_USERS ?? 100000);
const root = path.resolve(import.meta.dirname, '../../..');
const [dumping, importing] = blocksOf(path.join(root, 'docs/guides/migrating.md')).filter((b) => b.info.endsWith('import-postgres.test.mjs')).map((b) => b.text);
const skip = !python('litellm') && 'LiteLLM is missing; see the step pip-litellm';
const output = (program, args, options) => execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe', ...options }).trim();

function startPostgres(t) {
  const bin = path.join('/usr/lib/postgresql', fs.readdirSync('/usr/lib/postgresql').at(-1), 'bin');
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'pg-'));
  const user = { cwd: dir, ...process.getuid() === 0 && { uid: 65534, gid: 65534 } }; // PostgreSQL does not run as root.
  if (user.uid) fs.chownSync(dir, user.uid, user.gid);
  output(`${bin}/initdb`, ['-D', 'data', '-U', 'litellm', '-E', 'UTF8', '--no-sync'], user);
  output(`${bin}/pg_ctl`, ['-D', 'data', '-l', 'log', '-o', `-k ${dir} -h '' -F -c timezone=UTC`, 'start'], user);
  t.after(() => {
    output(`${bin}/pg_ctl`, ['-D', 'data', '-m', 'immediate', 'stop'], user);
    fs.rmSync(dir, { recursive: true });
  });
  const url = `postgresql://litellm@/postgres?host=${dir}`;
  const sql = (input) => output('psql', ['-XqAt', '-v', 'ON_ERROR_STOP=1', url], { input });
  const migrations = path.join(output(python('litellm'), ['-c', 'import site; print(site.getsitepackages()[0])']), 'litellm_proxy_extras/migrations');
  sql(fs.readdirSync(migrations).filter((name) => /^\d/.test(name)).sort().map((name) => `\\i '${migrations}/${name}/migration.sql'\n`).join(''));
  return { url, sql };
}

// Team 1 may only use the model `chat`, team 2 is blocked, and team 3 has spent its budget. Key N is in team N modulo 10.
const NEXT_MONTH = "date_trunc('month', now()) + interval '1 month'";
const TEAMS = `
  INSERT INTO "LiteLLM_BudgetTable" (budget_id, max_budget, budget_duration, budget_reset_at, created_by, updated_by)
    VALUES ('free', 5, '30d', ${NEXT_MONTH}, '', ''), ('paid', 50, '30d', ${NEXT_MONTH}, '', ''), ('org', 9000, NULL, NULL, '', '');
  INSERT INTO "LiteLLM_OrganizationTable" (organization_id, organization_alias, budget_id, spend, created_by, updated_by)
    VALUES ('o', 'acme', 'org', 12.5, '', '');
  INSERT INTO "LiteLLM_TeamTable" (team_id, team_alias, organization_id, models, blocked, max_budget, spend)
    SELECT 't' || i, 'Team ' || i, 'o', CASE i WHEN 1 THEN '{chat}' ELSE '{}' END::text[], i = 2, 100, CASE i WHEN 3 THEN 100 ELSE i END
    FROM generate_series(0, 9) i;
  INSERT INTO "LiteLLM_UserTable" (user_id, teams) VALUES ('owner', '{t1}');
  INSERT INTO "LiteLLM_TeamMembership" (user_id, team_id) VALUES ('owner', 't1');
  INSERT INTO "LiteLLM_EndUserTable" (user_id, budget_id, spend) VALUES ('spent', 'free', 5), ('customer', 'paid', 7);
  INSERT INTO "LiteLLM_Config" (param_name, param_value) VALUES ('router_settings', '{"num_retries": 5}');
  INSERT INTO "LiteLLM_ProxyModelTable" (model_id, model_name, litellm_params, created_by, updated_by) VALUES ('m', 'stored', '{}', '', '');`;
const crowd = (n) => `
  INSERT INTO "LiteLLM_VerificationToken" (token, key_alias, team_id, user_id, max_budget, budget_duration, budget_reset_at, spend, rpm_limit, metadata)
    SELECT encode(sha256(('sk-' || i)::bytea), 'hex'), 'app ' || i, 't' || i % 10, 'owner', 20, '30d', ${NEXT_MONTH}, i % 977 * 0.0100003, 600, '{"note": "a\\tb é"}'
    FROM generate_series(1, ${n / 10}) i ON CONFLICT DO NOTHING;
  INSERT INTO "LiteLLM_EndUserTable" (user_id, budget_id, spend)
    SELECT md5(i::text) || ':chat', CASE i % 20 WHEN 0 THEN 'paid' ELSE 'free' END, (1 + i % 99991) * 0.0000317
    FROM generate_series(1, ${n}) i ON CONFLICT DO NOTHING;`;

const MEASURE = `import resource, subprocess, sys
subprocess.run(['sh', '-ec', sys.argv[1]], check=True, stdout=sys.stderr)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(used.ru_utime + used.ru_stime, used.ru_maxrss / 1024)`;
const picodollars = (text) => BigInt(text.split('.')[0] + (text.split('.')[1] ?? '').padEnd(12, '0'));

async function site(t, db) {
  const model = (name, more) => ({ model_name: name, litellm_params: { model: 'openai/gpt-4o-mini', api_base: `${mock.url}/v1` }, ...more });
  const mock = await provider(t, {
    '/model/info': () => ({ data: [model('stored', { model_info: { id: 'm', db_model: true } })] }),
    '/chat/completions': ({ headers }) => (headers.authorization !== 'Bearer of-the-shell' ? { status: 401, body: {} }
      : { choices: [{ index: 0, message: { role: 'assistant', content: 'ok' }, finish_reason: 'stop' }], usage: { prompt_tokens: 5, completion_tokens: 5 } }),
  });
  const cluster = await Cluster.start({ nodes: 1 }), [node] = cluster.nodes;
  t.after(() => cluster.stop());
  fs.writeFileSync(path.join(cluster.dir, 'config.yaml'), JSON.stringify({ model_list: [model('chat')], litellm_settings: { max_end_user_budget_id: 'free' } }));
  const options = { cwd: cluster.dir, env: { PATH: `${path.dirname(process.env.QUORATECTL ?? `${root}/build/dev/bin/quoratectl`)}:${process.env.PATH}`,
    DATABASE_URL: db.url, LITELLM_URL: mock.url, LITELLM_MASTER_KEY: 'sk-master', OPENAI_API_KEY: 'of-the-shell',
    [`HOST_127_0_0_1_${new URL(mock.url).port}_API_KEY`]: 'of-the-shell',
    QUORATE_ENDPOINT: `http://127.0.0.1:${node.admin}`, QUORATE_TOKEN_FILE: 'admin.token' } };
  const ofNode = (file) => fs.readFileSync(`/proc/${node.process.pid}/${file}`, 'utf8');
  return {
    async run(script) {
      const { stdout, stderr } = await promisify(execFile)(python('litellm'), ['-c', MEASURE, script], options);
      if (script === importing) assert.match(stderr, /router_settings.num_retries: not imported from the database/);
      const [clientSeconds, clientMiB] = stdout.split(' ').map(Number), stat = ofNode('stat').split(' ');
      return { clientSeconds, clientMiB, nodeSeconds: (Number(stat[13]) + Number(stat[14])) / 100, nodeMiB: /VmHWM:\s*(\d+)/.exec(ofNode('status'))[1] / 1024 };
    },
    async interrupt(script) {
      const child = execFile('sh', ['-c', `exec ${script}`], options);
      child.stderr.on('data', (text) => text.includes('Accounts imported') && child.kill('SIGKILL'));
      await once(child, 'exit');
    },
    async assertEveryCent() {
      const theirs = (table) => BigInt(db.sql(`SELECT sum(ceil(spend::text::numeric * 1e12)) FROM "LiteLLM_${table}"`));
      assert.equal(picodollars((await cluster.admin('GET', 'budgets/end-users-month/values')).spent), theirs('EndUserTable'));
      const { stdout } = await promisify(execFile)('quoratectl', ['budget', 'status', '-o', 'json'], { ...options, maxBuffer: Infinity });
      const ours = JSON.parse(stdout).filter((b) => !b.name.startsWith('end-users')).reduce((sum, b) => sum + picodollars(b.spent), 0n);
      assert.equal(ours, theirs('VerificationToken') + theirs('TeamTable') + theirs('OrganizationTable'));
    },
    async ask(key, name, user) {
      const r = await fetch(`${cluster.gatewayUrl(node)}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer sk-${key}` },
        body: JSON.stringify({ model: name, user, messages: [{ role: 'user', content: 'Hello' }] }) });
      await r.text();
      return r.status;
    },
  };
}

test("the guide's commands import a real database", { skip }, async (t) => {
  const db = startPostgres(t), costs = [];
  db.sql(TEAMS);
  for (const n of [END_USERS / 10, END_USERS]) {
    await t.test(`${n} end users`, async (st) => {
      const { run, interrupt, assertEveryCent, ask } = await site(st, db);
      db.sql(crowd(n));
      await run(dumping);
      costs.push(await run(importing));
      console.log(JSON.stringify(costs.at(-1)));
      await assertEveryCent();

      db.sql('UPDATE "LiteLLM_EndUserTable" SET spend = spend + 0.01; UPDATE "LiteLLM_VerificationToken" SET spend = spend + 0.07');
      await run(dumping);
      await interrupt(importing);
      await run(importing);
      await assertEveryCent();

      for (const [status, ...request] of [[200, 1, 'chat'], [403, 1, 'stored'], [200, 4, 'stored'], [401, 2, 'chat'], [429, 3, 'chat'],
        [429, 4, 'chat', 'spent'], [200, 4, 'chat', 'customer'], [200, 'master', 'chat']]) {
        assert.equal(await ask(...request), status, request.join(' '));
      }
    });
  }
  // Quadratic growth would make this a hundred times as much. The times are CPU time.
  for (const [what, small] of Object.entries(costs[0])) assert.ok(costs[1][what] < 25 * small, `${what}: ${small}, then ${costs[1][what]}`);
});
