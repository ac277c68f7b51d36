// quoratectl as scripts call it: the commands, and the shape of what they print.
import fs from 'node:fs';
import path from 'node:path';
import { ask, resources } from './stored.mjs';

const file = `kind: team
name: filed
spec: {org: o}
---
kind: limit
name: filed-rate
spec: {match: {team: filed}, requests_per_minute: 60}
`;

// {id} is the key that `key create` made, {request} a request's id, {f} a cluster file, {dir} a folder.
const commands = `
apply -f {f}
diff -f {f}
export
get teams -o json
get team a -o yaml
get budgets
describe budget dollars
get nothing
team create research --org o --budget 500usd/month --tz Europe/Paris --rpm 600 --tpm 200000 -o json
team create research
key create --team a --name ci --user alice --models sim/*,smart --expires 90d -o json
key list -o json
key rotate {id} --overlap 24h -o json
key revoke {id} -o json
budget status -o json
budget status dollars -o json
budget status nothing -o json
budget adjust dollars +0.5usd --reason credit --key k2 -o json
budget adjust dollars -0.5usd --reason credit -o json
budget override dollars 20 --until 2h --reason more -o json
budget override dollars +5 --reason more -o json
budget transfer dollars nothing 1 --reason move -o json
budget override dollars --clear --reason less -o json
limit status -o json
limit status rate -o json
health -o json
audit -o json
events -o json
usage --by team,model --since 7d -o json
usage --by key,user,provider,tag.job,node,hour,day --filter team=a -o csv
explain {request} -o json
cluster status -o json
cluster transfer n1
cluster promote nobody
snapshot save {dir}/state
delete limit filed-rate
delete team filed
delete team nothing
version
help
usage --by nonsense
`.trim().split('\n');

// Names and types of an answer's members; of a list, those that its items have between them.
export function shape(v) {
  if (v === null || typeof v !== 'object') return v === null ? 'null' : typeof v;
  if (Array.isArray(v)) return [Object.assign({}, ...v.map(shape).filter((s) => typeof s === 'object'))];
  return Object.fromEntries(Object.entries(v).map(([k, x]) => [k, shape(x)]));
}

const shapeOf = (args, out) => {
  if (!args.includes('json')) return null;
  try { return shape(JSON.parse(out)); } catch { return null; }
};

export async function runAll(c) {
  for (const r of resources) await c.apply(r);
  const { secret } = await c.key({ team: 'a' });
  const r = await c.until('a request is answered', async () => {
    const one = await ask(c, secret);
    return one.status === 200 ? one : null;
  });
  const known = { f: path.join(c.dir, 'file.yaml'), dir: c.dir, request: r.headers.get('x-request-id') };
  fs.writeFileSync(known.f, file);
  await c.until('usage is told', async () => (await c.admin('GET', 'usage?group_by=team')).rows.length > 0);
  const said = {};
  for (const command of commands) {
    const args = command.replace(/\{(\w+)\}/g, (_, name) => known[name]).split(' ');
    const { code, out } = await c.ctl(...args);
    if (command.startsWith('key create')) known.id = JSON.parse(out).id;
    said[command] = { code, shape: shapeOf(args, out) };
  }
  return said;
}
