// Checks that the reference lists the management adapter's routes. UPDATE=1 rewrites its table.
import assert from 'node:assert';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { ADAPTER_ROUTES } from '../lib/adapter-routes.mjs';
import { here } from '../lib/here.mjs';

const ROLES = { MAY_READ: 'readers', MAY_CONTENT: 'viewers, operators', MAY_RUN: 'operators', MAY_TEAM: 'team admins', MAY_SELF: "the user's keys", MAY_DEV: 'team admins, developers' };

test('the table of routes is up to date', () => {
  const file = path.resolve(here, '../../docs/reference/management.md'), text = fs.readFileSync(file, 'utf8');
  // Routes with the same roles, effect and fields share a row.
  const routes = new Map();
  for (const { method, where, roles, description, query, body } of ADAPTER_ROUTES) {
    const cells = [
      roles.split(' | ').flatMap((role) => ROLES[role] ?? []).join(', '),
      description,
      [...query, ...body].map((field) => (field[0] === '*' ? field : `\`${field}\``)).join(', ')].join(' | ');
    routes.set(cells, [...(routes.get(cells) ?? []), `\`${method} /${where.replace(/^v1\/keys/, 'api/$&').replace('*', 'ID')}\``]);
  }
  const rows = [...routes].map(([cells, names]) => `| ${names.join('<br>')} | ${cells} |\n`);
  const expected = text.replace(/(^\| Route \|.*\n.*\n)(?:\|.*\n)*/m, (table, head) => head + rows.join(''));
  if (process.env.UPDATE) fs.writeFileSync(file, expected);
  else assert.ok(text === expected, 'run UPDATE=1 tests/e2e/run management-reference.test.mjs');
});
