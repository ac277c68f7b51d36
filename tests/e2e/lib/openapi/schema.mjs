// Reads a vendor's OpenAPI description, and validates responses against it.
//
// The descriptions are not in this repository, and the vendors' packages do not contain them.
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { validator } from '../schemas/validator.mjs';

const yaml = createRequire(import.meta.url)('/usr/share/nodejs/js-yaml'); // The dashboard is built with it.
const METHODS = ['get', 'post', 'put', 'patch', 'delete'];

// Rewrites OpenAPI 3.0's `nullable` and 3.1's `prefixItems` in the draft 7 of JSON Schema that Ajv knows.
function draft7(value) {
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map(draft7);
  const schema = Object.fromEntries(Object.entries(value).map(([key, member]) => [key, draft7(member)]));
  if (Array.isArray(schema.prefixItems)) schema.items = schema.prefixItems;
  if (schema.nullable !== true) return schema;
  delete schema.nullable;
  return { anyOf: [{ type: 'null' }, schema] };
}

// Operations are named like "GET /v1/projects/{project_identifier}".
export function description(file) {
  const text = fs.readFileSync(file, 'utf8');
  const spec = file.endsWith('.json') ? JSON.parse(text) : yaml.load(text, { schema: yaml.CORE_SCHEMA });
  const operations = new Map(Object.entries(spec.paths).flatMap(([where, item]) => METHODS.filter((m) => item[m]).map((m) => [`${m.toUpperCase()} ${where}`, item[m]])));
  const ajv = validator({ allErrors: true });
  const absolute = (schema) => JSON.parse(JSON.stringify(draft7(schema)).replaceAll('"#/components/', '"spec#/components/'));
  ajv.addSchema({ components: draft7(spec.components) }, 'spec');
  return {
    operations: [...operations.keys()],
    queryParameters: (operation) => (operations.get(operation).parameters ?? []).filter((p) => p.in === 'query').map((p) => p.name),
    // Returns what is wrong with a response, or ''.
    problem(operation, { status, json }) {
      // Langfuse describes the creation of a prompt with 200, but responds with 201.
      const { responses } = operations.get(operation), response = responses[status] ?? (status === 201 ? responses[200] : undefined);
      if (!response) return `the status ${status} is not described`;
      const schema = response.content?.['application/json']?.schema;
      return !schema || ajv.validate(absolute(schema), json) ? '' : ajv.errorsText();
    },
  };
}
