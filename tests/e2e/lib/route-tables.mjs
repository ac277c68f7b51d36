// The routes of every table in the source. Each has a method, a path with its placeholders, and a pattern for actual paths.
import fs from 'node:fs';
import path from 'node:path';
import { here } from './here.mjs';

export const source = (file) => fs.readFileSync(path.resolve(here, '../..', file), 'utf8');
export const KINDS = [...source('base/spec/spec.h').matchAll(/^ +X\([A-Z_]+, (\w+)\)/gm)].map(([, kind]) => `${kind}s`);

const withIncludes = (file) => source(file).replace(/^#include "(.+\.def)"/gm, (_, included) => withIncludes(included));

// Paths are relative to /admin/v1/.
const adminRoutes = (file, prefix) => [...withIncludes(file).matchAll(/^X\((\w+), "([^"]+)"/gm)].map(([, method, where]) => ({
  method, where: prefix + where, pattern: new RegExp(`^${prefix}${where.replace('*', '.+').replace('@', `(${KINDS.join('|')})`)}(\\?|$)`) }));

// SCIM and self-service are rows of calls.def.
export const ADMIN_ROUTES = adminRoutes('node/admin/api/calls.def', '');
export const MANAGEMENT_ROUTES = adminRoutes('node/admin/api/adapter/routes.def', 'adapter/');

// A row yields a route for each of its methods, with its first path.
export const GATEWAY_ROUTES = source('node/endpoints/endpoints.def').match(/^X\(.*/gm).flatMap((row) => {
  const [, methods, macro, text, body, handler] = /^X\(([A-Z |]+), (?:(\w+)\()?"([^"]+)".*, (NONE|STREAM|BUFFER)\S*, (\w+),/.exec(row);
  const where = { OPENAI: `/v1/${text}`, GEMINI: `/v1beta/models/{*}:${text}` }[macro] ?? text;
  return methods.replace('ANY', 'GET').split(' | ').map((method) => ({ method, where, handler, buffersBody: body === 'BUFFER' }));
});
