// Takes the command from a refusal, and runs it as a person would: pasted into a shell.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import path from 'node:path';
import { binary } from './cluster.mjs';

// The commands in an error's message, each with the words that say who can run it. Any one of them is enough.
export const curesOf = (message) => [...message.matchAll(/([A-Z][^.`]*) can run: `([^`]+)`/g)].map(([, who, command]) => ({ who, command }));

// Resolves to {code, out, err}. The shell has the cluster's admin token, unless @env replaces it.
export function paste(cluster, command, env = {}) {
  const node = cluster.nodes.find((n) => n.process);
  const own = { PATH: `${path.dirname(process.env.QUORATECTL ?? binary)}:/usr/bin:/bin`, HOME: cluster.dir, TMPDIR: cluster.dir,
    QUORATE_ENDPOINT: `${cluster.scheme()}://127.0.0.1:${node.admin}`,
    QUORATE_GATEWAYS: cluster.nodes.filter((n) => n.process).map((n) => cluster.gatewayUrl(n)).join(' '),
    QUORATE_TOKEN_FILE: path.join(cluster.dir, 'admin.token') };
  return new Promise((ok) => {
    execFile('sh', ['-c', command], { cwd: cluster.dir, env: { ...own, ...env } }, (e, out, err) => ok({ code: e ? e.code : 0, out, err }));
  });
}

// The gateway does not invent what only the vendor knows, so a person fills these in.
const FACTS = { PRICE: 1, TOKENS: 8192, FACTOR: 2 };

// Runs the first cure in @message whose sentence matches @who, and resolves to its command once all nodes have the change.
export async function runCure(cluster, message, { who = /./, env = {} } = {}) {
  const cure = curesOf(message).find((c) => who.test(c.who));
  assert.ok(cure, `no cure in: ${message}`);
  const { code, err } = await paste(cluster, cure.command.replace(/=(PRICE|TOKENS|FACTOR)\b/g, (_, name) => `=${FACTS[name]}`), env);
  assert.equal(code, 0, `${cure.command}: ${err}`);
  await cluster.caughtUp();
  return cure.command;
}
