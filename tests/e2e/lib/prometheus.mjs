// Runs a real Prometheus with the shipped rules, whose durations are divided by SPEED.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { heavyProgram } from './outside.mjs';
import { freePorts } from './ports.mjs';

const SPEED = 15;
const UNIT_MS = { m: 60_000, h: 3_600_000, d: 86_400_000 };
export const OBSERVE = path.resolve(import.meta.dirname, '../../../packaging/observe');
export const { missing: prometheusMissing } = heavyProgram('Prometheus', spawnSync('prometheus', ['--version']).status === 0);

export const scaledMs = (count, unit) => count * UNIT_MS[unit] / SPEED;
export const scaled = (text) => text.replace(/(\[|offset |for: )(\d+)([mhd])\b/g, (_, before, count, unit) => `${before}${scaledMs(count, unit)}ms`);

export async function startPrometheus(t, jobs) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-prometheus-')), [port] = await freePorts(1);
  const write = (name, text) => {
    fs.writeFileSync(path.join(dir, 'new'), text);
    fs.renameSync(path.join(dir, 'new'), path.join(dir, name));
  };
  const interval = `${scaledMs(0.25, 'm')}ms`;
  write('rules.yml', scaled(fs.readFileSync(path.join(OBSERVE, 'rules.yml'), 'utf8')));
  write('prometheus.yml', JSON.stringify({
    global: { scrape_interval: interval, scrape_timeout: interval, evaluation_interval: interval },
    rule_files: ['rules.yml'],
    scrape_configs: jobs.map((job) => ({ ...job, file_sd_configs: [{ files: [`${job.job_name}.json`], refresh_interval: '1s' }] })),
  }));
  const server = spawn('prometheus', ['--config.file=prometheus.yml', '--storage.tsdb.path=data', `--web.listen-address=127.0.0.1:${port}`, '--log.level=error'],
    { cwd: dir, stdio: ['ignore', 'inherit', 'inherit'] });
  const gone = once(server, 'exit');
  t.after(async () => { server.kill('SIGKILL'); await gone; fs.rmSync(dir, { recursive: true }); });
  return {
    discover: (job, groups) => write(`${job}.json`, JSON.stringify(groups)),
    async query(query) {
      const response = await (await fetch(`http://127.0.0.1:${port}/api/v1/query`, { method: 'POST', body: new URLSearchParams({ query }) })).json();
      if (response.status !== 'success') throw new Error(`${query}: ${response.error}`);
      return response.data.result;
    },
  };
}
