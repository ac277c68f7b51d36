// Compares errors.def with the codes of a failed response in OpenAI's SDK. A new kind of block should be known by its code.
import { findAll, read, readSdk } from './sources.mjs';

export function errors() {
  const rules = findAll(read('node/llm/dialect/errors.def'), /^X\(".*?", (?!ACCOUNT|PROBE|TOOL_RAN).*\.(?:says|code) = "(.+?)"/gm);
  const texts = rules.flatMap(([text]) => text.split('|')).filter(Boolean);
  const [[union]] = findAll(readSdk('openai/resources/responses/responses.d.ts'), /^export interface ResponseError \{.*?code:([^;]*)/gms);
  // The codes about images name a feature, which needs no rule.
  return findAll(union, /'(.+?)'/g).flat().filter((code) => !code.includes('image') && !texts.some((text) => code.includes(text)))
    .map((code) => `${code} of OpenAI's SDK has no rule`).sort();
}
