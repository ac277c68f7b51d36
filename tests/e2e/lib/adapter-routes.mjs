// The rows of the management adapter's route tables.
import fs from 'node:fs';
import path from 'node:path';
import { here } from './here.mjs';

const read = (file) => fs.readFileSync(path.resolve(here, '../..', file), 'utf8');
const source = read('node/admin/api/adapter/routes.def').replace(/^#include "(.*)"/gm, (line, file) => read(file)).replaceAll('\\\n', '');
const macros = Object.fromEntries([...source.matchAll(/^#define (\w+) (.*)/gm)].map(([, name, value]) => [name, value]));
macros.ADAPTER_CAPS = '"*caps*"';
const TEXT = String.raw`((?:\s*(?:"(?:[^"\\]|\\.)*"|[A-Z_]+))+)`;
const expand = (text = '') => [...text.matchAll(/"(?:[^"\\]|\\.)*"|\w+/g)]
  .map(([part]) => (part[0] === '"' ? JSON.parse(part) : expand(macros[part]))).join('');

export const ADAPTER_ROUTES = source.split(/^X\(/m).slice(1).map((row) => {
  const [, method, where, roles, description] = new RegExp(String.raw`^(\w+), "([^"]+)", ([^,]+),\s*\w+,${TEXT}`).exec(row);
  const fields = (part) => expand(new RegExp(`\\.${part} =${TEXT}`).exec(row)?.[1]).split(' ')
    .filter((field) => field && !field.endsWith('-')).map((field) => field.replace(/[:!~?].*/, ''));
  return { method, where, roles, description: expand(description), query: fields('query'), body: fields('body') };
});
