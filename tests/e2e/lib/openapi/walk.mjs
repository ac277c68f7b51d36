// Walks one vendor's API. A vendor is a module in this directory that exports:
//
//   name, file    "Langfuse", and the name of its OpenAPI description
//   served        the operations that Quorate serves, such as "GET /api/public/traces/{traceId}"
//   unsupported   { what: [operations] }; each must respond with 501 and a message that contains `what`
//   notes         { operation: text } for the reference
//   exercise(api) calls every served operation successfully at least once, with data in the responses
//
// `api(operation, { path, query, body, headers, status })` fills the {names} of the operation from `path`, and returns the
// parsed response. It expects a 2xx unless `status` is given. A list in `query` repeats the parameter. A `body` that is a
// string, a Buffer or a FormData is sent as it is.
import assert from 'node:assert';
import { outsideData } from '../outside.mjs';
import { description } from './schema.mjs';

async function send(url, key, operation, { path = {}, query = {}, body, headers = {} }) {
  const [method, pattern] = operation.split(' ');
  const where = pattern.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(path[name] ?? assert.fail(`${operation} needs ${name}`)));
  const search = new URLSearchParams(Object.entries(query).flatMap(([name, value]) => [value].flat().map((one) => [name, one])));
  const isRaw = body === undefined || typeof body === 'string' || Buffer.isBuffer(body) || body instanceof FormData;
  const response = await fetch(`${url}${where}${search.size > 0 ? `?${search}` : ''}`, { method, body: isRaw ? body : JSON.stringify(body),
    headers: { authorization: `Bearer ${key}`, ...!isRaw && { 'content-type': 'application/json' }, ...headers } });
  const text = await response.text();
  const isJson = text !== '' && response.headers.get('content-type')?.startsWith('application/json');
  return { status: response.status, text, json: isJson ? JSON.parse(text) : text };
}

// Returns an `api` function for the gateway at `url`, which adds each successful response to `log`.
export function client(url, key, log = []) {
  return async (operation, options = {}) => {
    const response = await send(url, key, operation, options);
    const succeeded = response.status < 300;
    assert.ok(options.status ? response.status === options.status : succeeded,
      `${operation} ${JSON.stringify(options.query ?? '')}: ${response.status} ${response.text.slice(0, 500)}`);
    if (succeeded) log.push({ operation, ...response });
    return response.json;
  };
}

export async function walk(t, vendor, url, key) {
  const log = [], api = client(url, key, log);
  await t.test(`${vendor.name}: every served operation succeeds`, async () => {
    await vendor.exercise(api);
    assert.deepEqual([...new Set(log.map((r) => r.operation))].sort(), [...vendor.served].sort());
  });
  await t.test(`${vendor.name}: every other operation gets 501 and names what is unsupported`, async () => {
    for (const [what, operations] of Object.entries(vendor.unsupported)) {
      for (const operation of operations) {
        const { error } = await api(operation, { path: new Proxy({}, { get: () => 'x' }), status: 501 });
        assert.ok(error.message.includes(what), `${operation}: ${error.message}`);
      }
    }
  });
  const { file, missing: skip } = outsideData(`observe/${vendor.file}`), spec = !skip && description(file);
  await t.test(`${vendor.name}: these are all operations of its description, and the responses follow it`, { skip }, () => {
    assert.deepEqual([...vendor.served, ...Object.values(vendor.unsupported).flat()].sort(), spec.operations.sort());
    assert.deepEqual(log.map((r) => [r.operation, spec.problem(r.operation, r)]).filter(([, problem]) => problem !== ''), []);
  });
}

// The vendor's section of the manual.
export function table({ name, served, unsupported, notes }) {
  for (const operation of Object.keys(notes)) assert.ok(served.includes(operation), `${operation} has a note, but is not served`);
  const refused = Object.values(unsupported).flat().length;
  return `## ${name}\n\n${served.length} of ${served.length + refused} operations are [served](http-api.md#${name.toLowerCase()}). `
    + `The others get 501: ${Object.keys(unsupported).join('; ')}.\n\n| Operation | Note |\n|---|---|\n`
    + served.filter((operation) => notes[operation]).map((operation) => `| \`${operation}\` | ${notes[operation]} |\n`).join('');
}
