// One real Prometheus watches two clusters with the shipped rules. A rolling upgrade fires nothing, and each of twelve incidents
// fires an alert that names its cluster and ends after the repair. The clusters have different incidents at the same time.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { BadProvider } from '../lib/badprovider.mjs';
import { listen } from '../lib/chat.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';
import { Links } from '../lib/link.mjs';
import { OBSERVE, prometheusMissing, scaled, scaledMs, startPrometheus } from '../lib/prometheus.mjs';

const previous = process.env.QUORATED_RELEASED ?? path.resolve(import.meta.dirname, '../../../build/released-latest/bin/quorated');
const skip = prometheusMissing || (!fs.existsSync(previous) && 'the previous release is not built: script/test --only prometheus');
const FIRING = 'ALERTS{alertstate="firing", alertname!~"Quorate(Slow|DiskSlow|DiskFilling)"}'; // Those describe the test's machine.
const WAIT_MS = 180_000;

// Calls @work again and again. Returns the function that stops it.
function repeat(t, everyMs, work) {
  const timer = setInterval(() => work().catch(() => null), everyMs);
  t.after(() => clearInterval(timer));
  return () => clearInterval(timer);
}

async function site(t, name, options) {
  const c = await Cluster.start({ preset: 'wan', ...options });
  t.after(() => c.stop());
  await c.apply({ kind: 'team', name: 'apps', spec: { record_content: true } });
  const { secret } = await c.key({ team: 'apps' }), headers = { authorization: `Bearer ${secret}`, 'content-type': 'application/json' };
  await c.caughtUp();
  let turn = 0;
  const url = () => c.gatewayUrl(c.servers()[turn++ % c.servers().length]);
  const post = async (where, body) => (await fetch(url() + where, { method: 'POST', headers, body: JSON.stringify(body) })).text();
  const ask = (model) => post('/v1/chat/completions', { model, messages: [{ role: 'user', content: 'Hello' }] });
  repeat(t, 250, () => ask('sim/echo'));
  repeat(t, 500, () => Promise.all(c.nodes.map(async (n) => (await fetch(`${c.gatewayUrl(n)}/readyz`)).text()))); // A load balancer.
  return { name, c, headers, url, post, ask, explained: new Set() };
}

async function restart(c, n, change = (text) => text) {
  await c.kill(n, 'SIGTERM');
  c.edit(n, change);
  c.run(n);
}

test('the shipped alerts in a real Prometheus', { skip, timeout: 1_400_000, concurrency: true }, async (t) => {
  const links = new Links(), vendor = await BadProvider.start();
  t.after(() => { links.close(); return vendor.stop(); });
  const production = await site(t, 'production', { program: previous, limits: 'lame_duck: 1s', advertise: async (n) => (n.peer = await links.before(n.name, n.peer)) });
  const staging = await site(t, 'staging', { nodes: 1, limits: 'lame_duck: 0s, body: 1MiB, bodies: 1MiB' });
  const prometheus = await startPrometheus(t, [{ job_name: 'quorate' },
    { job_name: 'quorate-with-token', metrics_path: '/admin/v1/metrics', authorization: { credentials: staging.c.token } }]);
  const group = ({ name }, nodes) => ({ targets: nodes.map((n) => `127.0.0.1:${n.admin}`), labels: { namespace: 'ai', gateway_cluster: name } });
  const discover = ([first, ...rest]) => {
    prometheus.discover('quorate', first ? [group(production, [first])] : []);
    prometheus.discover('quorate-with-token', [group(production, rest), group(staging, staging.c.nodes)]);
  };
  const until = (what, holds) => staging.c.until(what, async () => await holds() || pause(500, false), WAIT_MS);
  const fires = async ({ name }, alert) => (await prometheus.query(`ALERTS{alertstate="firing", alertname="Quorate${alert}", gateway_cluster="${name}"}`)).length > 0;

  // @cause starts the incident, and returns its repair. The alerts in @also are true consequences, which may or may not last long enough.
  async function play(where, what, alerts, also, cause) {
    await t.test(`${where.name}: ${what}`, async () => {
      for (const alert of alerts) await until(`${alert} is silent`, async () => !await fires(where, alert));
      for (const alert of [...alerts, ...also]) where.explained.add(`Quorate${alert}`);
      const repair = await cause();
      try {
        await Promise.all(alerts.map((alert) => until(`${alert} fires`, () => fires(where, alert))));
      } finally {
        await repair();
      }
      for (const alert of alerts) await until(`${alert} ends`, async () => !await fires(where, alert));
    });
  }

  discover(production.c.nodes);
  await until('every node is scraped', async () => (await prometheus.query('quorate_ready == 1')).length === 4);
  // Prometheus takes five seconds to discover its first targets, which is long enough for the shortened QuorateDown.
  await until('nothing fires', async () => (await prometheus.query(FIRING)).length === 0);
  const began = Date.now();
  const fired = async () => (await prometheus.query(`count by (gateway_cluster, alertname) (count_over_time(${FIRING}[${Date.now() - began}ms]))`))
    .map(({ metric }) => metric);

  await t.test('a rolling upgrade under traffic fires nothing', async () => {
    const { c } = production;
    c.settings.program = binary;
    for (const n of c.nodes) {
      await restart(c, n);
      await c.until(`${n.name} is back`, async () => (await fetch(`${c.gatewayUrl(n)}/readyz?quorum=1`)).ok);
      await c.linked();
    }
    await pause(scaledMs(16, 'm')); // No rule that a restart could start waits longer.
    assert.deepEqual(await fired(), []);
  });

  await t.test("the dashboard's queries run, and show the first failure of a series", async () => {
    const { panels } = JSON.parse(fs.readFileSync(path.join(OBSERVE, 'grafana.json'), 'utf8'));
    const show = (expr, name) => prometheus.query(scaled(expr.replaceAll('$__rate_interval', '5m')).replaceAll('$gateway_cluster', name).replace(/\$\w+/g, '.*'));
    for (const { expr } of panels.flatMap((panel) => panel.targets)) await show(expr, 'staging');
    const [byStatus, failed] = panels[0].targets.map(({ expr }) => expr);
    const shows = async (expr, name) => (await show(expr, name)).some(({ metric, value }) => metric.status !== '200' && Number(value[1]) > 0);
    await staging.c.apply({ kind: 'provider', name: 'once', spec: { dialect: 'openai', base_url: vendor.url, allow_private: true } });
    await staging.ask('once/html-500');
    await until('it is shown', async () => await shows(byStatus, 'staging') && shows(failed, 'staging'));
    await staging.c.admin('DELETE', 'providers/once');
    assert.equal(await shows(failed, 'production'), false);
  });

  const PROVIDER = ['ProviderIncident', 'ProviderDown', 'Errors', 'CallsFailing'];
  const outage = (where, name, model) => async () => {
    await where.c.apply({ kind: 'provider', name, spec: { dialect: 'openai', base_url: vendor.url, allow_private: true } });
    const stop = repeat(t, 200, () => where.ask(`${name}/${model}`));
    return () => { stop(); vendor.server.closeAllConnections(); return where.c.admin('DELETE', `providers/${name}`); };
  };

  async function playProduction() {
    const { c } = production;
    const DEGRADED = ['NodeDown', 'ServerUnreachable', 'QuorumAtRisk', 'NodeCutOff', 'Errors', 'RecordsUncopied', 'RecordsUnderReplicated', 'NodeRestarting'];
    const crash = (nodes) => async () => {
      await Promise.all(nodes.map((n) => c.kill(n)));
      return async () => { for (const n of nodes) c.run(n); await c.ready(); await c.linked(); };
    };
    await Promise.all([
      play(production, 'a provider hangs', ['ProviderIncident'], PROVIDER, outage(production, 'hanging', 'silent')),
      play(production, 'backups fail', ['BackupFailing'], [], async () => {
        await c.apply({ kind: 'backup', name: 'hourly', spec: { every: '5s', directory: path.join(c.dir, 'admin.token', 'backups') } });
        return () => c.admin('DELETE', 'backups/hourly');
      }),
    ]);
    await play(production, 'a link is broken', ['LinkFailed'], ['ServerUnreachable', 'QuorumAtRisk'], async () => {
      const leader = await c.leader();
      await links.sever(...c.nodes.filter((n) => n !== leader));
      return () => links.mend();
    });
    await play(production, 'a node stays down', ['NodeDown', 'ServerUnreachable'], DEGRADED, crash(c.nodes.slice(2)));
    await play(production, 'the quorum is lost', ['NoLeader'], DEGRADED, crash(c.nodes.slice(1)));
    await play(production, 'the cluster is dead, and its targets vanish', ['Down'], DEGRADED, async () => {
      const repair = await crash(c.nodes)();
      await until('Down fires', () => fires(production, 'Down'));
      discover([]);
      await until('the targets have vanished', async () => (await prometheus.query('up{gateway_cluster="production"}')).length === 0);
      await pause(scaledMs(2, 'm'));
      return () => { discover(c.nodes); return repair(); };
    });
  }

  async function playStaging() {
    const { c } = staging, [n] = c.nodes;
    await Promise.all([
      play(staging, 'a provider fails, and there is no fallback', ['CallsFailing'], PROVIDER, outage(staging, 'failing', 'html-500')),
      play(staging, 'a certificate is about to expire', ['CertificateExpiresSoon'], ['CertificateExpiring'], () => {
        const file = path.join(c.dir, 'n1.pem'), valid = fs.readFileSync(file);
        fs.writeFileSync(file, execFileSync('openssl', ['req', '-x509', '-config', '/dev/null', '-key', 'n1.key', '-subj', '/CN=n1', '-days', '1', '-CA', 'ca.pem',
          '-CAkey', 'ca.key', '-addext', 'subjectAltName=DNS:n1', '-addext', 'extendedKeyUsage=serverAuth,clientAuth'], { cwd: c.dir }));
        return () => fs.writeFileSync(file, valid);
      }),
    ]);
    await play(staging, 'the gateway sheds large requests', ['Overloaded'], ['Errors', 'CallsFailing'], () => repeat(t, 400, async () => {
      const upload = http.request(`${staging.url()}/v1/chat/completions`, { method: 'POST', headers: { ...staging.headers, 'content-length': 900_000 } });
      upload.on('error', () => null).write(' '.repeat(800_000));
      await pause(2000);
      upload.destroy();
    }));

    // The only node restarts for these, so the cluster is briefly down.
    const RESTART = ['Down', 'NoLeader', 'NodeRestarting'];
    const settings = fs.readFileSync(path.join(c.dir, 'n1.yaml'), 'utf8');
    const reconfigure = async (change) => {
      await restart(c, n, change);
      return async () => { await restart(c, n, () => settings); await c.ready(); };
    };
    const archive = await listen(t, http.createServer((q, r) => r.writeHead(503).end()));
    const withArchive = (text) => `${text}records: {size: 16MiB, clickhouse: "http://127.0.0.1:${archive}", clickhouse_interval: 500ms}\n`;
    await play(staging, 'the archive is dead', ['ArchiveDown'], [...RESTART, 'ArchiveBacklog'], () => reconfigure(withArchive));
    await play(staging, 'records are deleted before they are archived', ['ArchiveBacklog', 'ArchiveRecordsLost'], ['ArchiveIncomplete', 'RecordsLost', 'RecordsDropped'], async () => {
      const repair = await reconfigure(withArchive);
      const stop = repeat(t, 200, () => {
        const at = `${Date.now()}000000`;
        const spans = Array.from({ length: 10 }, () => ({ traceId: randomBytes(16).toString('hex'), spanId: randomBytes(8).toString('hex'), name: 'work',
          startTimeUnixNano: at, endTimeUnixNano: at, attributes: [{ key: 'input.value', value: { stringValue: randomBytes(24_000).toString('base64') } }] }));
        return staging.post('/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans }] }] });
      });
      return () => { stop(); return repair(); };
    });
    await play(staging, 'the disk is full', ['DiskLow'], [...RESTART, 'NodeNotReady', 'CallsFailing', 'RecordsDropped', 'DatasetsRefused'],
      () => reconfigure((text) => text.replace('limits: {', 'limits: {disk_low: 1000000GiB, ')));
  }

  await Promise.all([playProduction(), playStaging()]);
  await t.test('no cluster had an alert that its own incidents do not explain', async () => {
    const explained = { production: production.explained, staging: staging.explained };
    assert.deepEqual((await fired()).filter(({ gateway_cluster: name, alertname }) => !explained[name]?.has(alertname)), []);
  });
});
