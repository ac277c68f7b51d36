// Checks a response that the gateway has written against the published schemas of its API.
import { openResponsesFaults } from './open-responses.mjs';
import { sdkFaults } from './sdks.mjs';

// `api` is chat, responses, messages or gemini. A stream may have been cut anywhere.
export function schemaFaults(api, text) {
  const isStream = !/^\s*[[{]/.test(text);
  const values = isStream ? [...text.matchAll(/^data: (\{[^\n]*)\n/gm)].map((m) => JSON.parse(m[1])) : [JSON.parse(text)].flat();
  return values.flatMap((value) => {
    if (value.error && api !== 'responses') return [];
    // The SDK's type of a compaction lacks the user's messages, which OpenAI returns in it.
    const faults = value.object === 'response.compaction' ? [] : sdkFaults(isStream ? `${api}Event` : api, value);
    return api === 'responses' ? [...faults, ...openResponsesFaults(value)] : faults;
  });
}
