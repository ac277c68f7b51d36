// script/demo prints what the README shows, fails when its claims are false, and leaves nothing behind.
import assert from 'node:assert';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { blocksOf } from '../lib/examples.mjs';
import { freePorts } from '../lib/ports.mjs';

const root = path.resolve(import.meta.dirname, '../../..');
const timeout = 240000;

function scratch(t) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'demo test-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  return dir;
}

function start(t, args, env = {}) {
  t.after(() => { child.kill(); return closed; });
  const dir = scratch(t);
  const child = spawn(path.join(root, 'script/demo'), args, { cwd: dir, env: { ...process.env, TMPDIR: dir, ...env }, detached: true });
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => { output += data; });
  return {
    async printed(text) {
      while (!output.includes(text)) assert.ok(await Promise.race([once(child.stdout, 'data'), closed.then(() => false)]), output);
      return output;
    },
    pressCtrlC: () => process.kill(-child.pid, 'SIGINT'),
    async exited(code) {
      assert.deepEqual(await closed, [code, null], output);
      assert.doesNotMatch(output, /Traceback/);
      assert.deepEqual(fs.readdirSync(dir), []);
      assert.equal(spawnSync('pgrep', ['-f', dir]).status, 1, 'a node is still running');
      return output;
    },
  };
}

// Returns the environment for programs whose quoratectl replaces a part of its arguments, and so misconfigures the cluster.
function misconfigured(t, from, to) {
  const dir = scratch(t), write = (name, line) => fs.writeFileSync(path.join(dir, name), `#!/bin/bash\n${line}\n`, { mode: 0o755 });
  write('quorated', `exec "${process.env.QUORATED}" "$@"`);
  write('quoratectl', `from='${from}'; exec "${process.env.QUORATECTL}" "\${@/"$from"/${to}}"`);
  return { QUORATED: path.join(dir, 'quorated') };
}

async function listen(t, onConnection) {
  const [port] = await freePorts(1), server = net.createServer(onConnection).listen(port, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  return port;
}

const withoutFigures = (text) => text.replace(/http:\S+|\((eu|us|ap)\)| *\d[\d.]*/g, '#').split('\n');

test("it prints what the README shows, ignores the user's settings, and stays open until Ctrl-C", { timeout }, async (t) => {
  let calls = 0;
  const other = `http://127.0.0.1:${await listen(t, (socket) => { calls++; socket.destroy(); })}`;
  const demo = start(t, [], { OPENAI_API_KEY: 'sk-proj-4f9d27c1b8e35a60d2c7', OPENAI_BASE_URL: other, QUORATE_ENDPOINT: other,
    QUORATE_GATEWAYS: other, QUORATE_TOKEN_FILE: 'another.token', QUORATE_HOLD_LEVEL: '1', http_proxy: other });
  const output = await demo.printed('Press Ctrl-C');
  const shown = blocksOf(path.join(root, 'README.md')).find(({ text }) => text.includes('BILLED')).text;
  assert.deepEqual(withoutFigures(shown).filter((line) => !withoutFigures(output).includes(line)), [], output);

  const figures = (pattern) => pattern.exec(output).slice(1).map(Number);
  const [served, broken] = figures(/(\d+) served, (\d+) broken/), [bill, billed] = figures(/own bill +(\S+) USD for (\d+)/);
  assert.ok(bill > 4 && bill <= 5, output);
  assert.ok(billed > served && billed <= served + broken, `the providers must bill broken streams too:\n${output}`);

  const [, endpoint, token] = /^Dashboard: (\S+)\/ui\/\S+token=(\S+)/m.exec(output);
  const tokenFile = path.join(scratch(t), 'token');
  fs.writeFileSync(tokenFile, token, { mode: 0o600 });
  const ctl = (...args) => JSON.parse(execFileSync(process.env.QUORATECTL, [...args, '-o', 'json'],
    { env: { QUORATE_ENDPOINT: endpoint, QUORATE_TOKEN_FILE: tokenFile } }));
  assert.equal((await fetch(`${endpoint}/ui/`)).status, 200);
  assert.deepEqual(ctl('get', 'provider').map(({ name }) => name).filter((name) => name !== 'sim').sort(), ['backup', 'primary']);
  assert.deepEqual(ctl('cluster', 'status').members.map(({ region }) => region).sort(), ['ap', 'eu', 'us']);
  const [budget] = ctl('budget', 'status');
  assert.deepEqual([budget.limit, budget.mode, budget.overrun], ['5', 'hard', '0']);
  assert.ok(Math.abs(budget.spent - figures(/Counted by Quorate +(\S+)/)[0]) < 0.05, output);

  demo.pressCtrlC();
  await demo.exited(0);
  assert.equal(calls, 0);
});

test('it fails if the bill exceeds the limit, because the budget is too large', { timeout }, async (t) => {
  const output = await start(t, [], misconfigured(t, '5usd/once', '6usd/once')).exited(1);
  assert.match(output, /FAILED: the providers billed 5\.\d+ USD, which exceeds the limit of 5 USD/);
  assert.doesNotMatch(output, /budget held|has run out/);
});

test('it fails if the budget counts more in the outage than the providers bill', { timeout }, async (t) => {
  const output = await start(t, [], misconfigured(t, '3/15', '3/20')).exited(1);
  assert.match(output, /FAILED: money was lost in the outage/);
  assert.doesNotMatch(output, /No money is lost/);
});

test('it fails if requests do not fail over', { timeout }, async (t) => {
  const output = await start(t, ['--exit'], misconfigured(t, 'backup/beta', 'sim/echo')).exited(1);
  assert.match(output, /FAILED: requests did not fail over: the backup served 0 of/);
});

for (const moment of ['Starting', 'hangs', 'SIGKILL']) {
  test(`Ctrl-C after "${moment}" leaves nothing behind`, { timeout }, async (t) => {
    const demo = start(t, []);
    await demo.printed(moment);
    demo.pressCtrlC();
    await demo.printed('Stopping');
    demo.pressCtrlC();
    assert.doesNotMatch(await demo.exited(130), /budget held|FAILED/);
  });
}

test('wrong options and a port in use are reported', { timeout }, async (t) => {
  for (const args of [['--what'], ['--base-port'], ['--base-port', '70000']]) assert.match(await start(t, args).exited(2), /^script\/demo: /);
  assert.match(await start(t, ['--base-port', `${await listen(t)}`]).exited(1), /is not available; pass another --base-port/);
});
