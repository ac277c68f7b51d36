// Starts real MCP servers, unchanged, each with an empty home.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { freePorts } from '../cluster.mjs';

const modules = path.join(process.env.QUORATE_ROOT, 'build', 'npm-mcp-servers');
export const serversInstalled = fs.existsSync(path.join(modules, 'installed'));

async function serve(t, cluster, program, args) {
  const [port] = await freePorts(1), home = fs.mkdtempSync(path.join(os.tmpdir(), 'mcp-server-'));
  // A busy machine may delay a ping by more than Playwright's 5 s. One that is lost still closes the browser.
  const env = { HOME: home, TMPDIR: home, PATH: '/usr/bin:/bin', PORT: String(port), DO_NOT_TRACK: '1', PLAYWRIGHT_MCP_PING_TIMEOUT_MS: '30000' };
  let child;
  const server = {
    url: `http://127.0.0.1:${port}/mcp`,
    async start() {
      child = spawn(process.execPath, [path.join(modules, 'node_modules', '.bin', program), ...args(port)], { cwd: home, env, stdio: 'ignore' });
      await cluster.until(`${program} listens`, () => fetch(server.url).then((r) => r.text().then(() => true), () => false), 120000);
    },
    freeze: () => child.kill('SIGSTOP'),
    async kill(signal = 'SIGKILL') {
      if (child.exitCode === null && child.signalCode === null) await Promise.all([once(child, 'exit'), child.kill(signal)]);
    },
  };
  t.after(async () => {
    child.kill('SIGCONT');
    await server.kill('SIGTERM'); // Playwright closes its browser then.
    fs.rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  });
  await server.start();
  return server;
}

// The protocol's reference server.
export const everything = (t, cluster) => serve(t, cluster, 'mcp-server-everything', () => ['streamableHttp']);

export const playwright = (t, cluster, browser) => serve(t, cluster, 'playwright-mcp',
  (port) => ['--host', '127.0.0.1', '--port', String(port), '--allowed-hosts', `127.0.0.1:${port}`, '--headless', '--isolated', '--no-sandbox', '--executable-path', browser]);
