// The names that the code interprets. They come from its tables and string literals, so a new one is covered without a change here.
import fs from 'node:fs';
import path from 'node:path';
import { fieldTable } from '../field-table.mjs';

const root = path.resolve(import.meta.dirname, '../../..');

function literals(pattern, ...globs) {
  const text = fs.globSync(globs, { cwd: root }).sort().map((file) => fs.readFileSync(path.join(root, file), 'utf8')).join('\n');
  return [...new Set([...text.matchAll(pattern)].map(([, name]) => name))];
}

const WORD = /"([a-z_$][\w$-]{1,40})"/g;
export const wordsIn = (...globs) => literals(WORD, ...globs);

export const HEADERS = [...new Set([...literals(/^X\((?:REQUEST, )?"([a-z-]+)"/gm, 'node/endpoints/headers.def', 'node/policy/compat/headers.def'),
  ...literals(/header\w*\([^;"]*"([a-z][a-z\d-]+)"/g, 'node/{pipeline,filters,endpoints,llm,mcp,policy}/**/*.c'), 'helicone-property-a', 'x-portkey-a'])]
  .filter((name) => !/^(host|authorization|connection|expect|upgrade|content-length|transfer-encoding)$/.test(name));

export const ATTRIBUTES = literals(/"([a-z_]+(?:\.\w+)+)"/g, 'node/telemetry/formats/{attrs.def,span*.c,otlp*.c}');
export const REQUEST_FIELDS = [...new Set([...fieldTable.children.keys(), ...wordsIn('node/policy/compat/compat_body.c', 'node/pipeline/request/naming.c')])];
