// Checks responses and events against the Open Responses specification, if QUORATE_TEST_DATA has it.
import fs from 'node:fs';
import { outsideData } from '../outside.mjs';
import { validator } from './validator.mjs';

export const { file, missing } = outsideData('open-responses-openapi.json');
const ajv = validator();
const events = new Map();

if (!missing) {
  const { components } = JSON.parse(fs.readFileSync(file, 'utf8')), { schemas } = components;
  const tagOf = (name) => schemas[name].properties.type.enum[0];
  // The specification has only some of OpenAI's items, tools and efforts. The SDK's types cover the others.
  const otherThan = (...types) => ({ type: 'object', properties: { type: { not: { enum: types } } } });
  for (const { oneOf } of [schemas.ItemField, schemas.Tool]) oneOf.push(otherThan(...oneOf.map((s) => tagOf(s.$ref.split('/').at(-1)))));
  const { properties } = schemas.ResponseResource;
  properties.tool_choice = { anyOf: [properties.tool_choice, otherThan('function', 'allowed_tools')] };
  delete schemas.ReasoningEffortEnum.enum;
  schemas.JsonSchemaResponseFormat.properties.schema = {}; // It allows only null there, by mistake.
  for (const name of Object.keys(schemas)) if (name.endsWith('StreamingEvent')) events.set(tagOf(name), name);
  ajv.addSchema({ components }, 'spec');
}

export function openResponsesFaults(value) {
  const name = { 'response': 'ResponseResource', 'response.compaction': 'CompactResource' }[value.object] ?? events.get(value.type);
  if (missing || !name || ajv.validate(`spec#/components/schemas/${name}`, value)) return [];
  return [ajv.errorsText(ajv.errors.slice(0, 3), { dataVar: name })];
}
