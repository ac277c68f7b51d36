// Code that sends a first request through the gateway. Every value is quoted for the language that reads it.
export interface Target { gateway: string; secret: string; model: string }
export interface Snippet { id: string; label: string; hint: string; code: (target: Target) => string }

const shell = (text: string): string => (/^[\w./:@-]+$/.test(text) ? text : `'${text.replace(/'/g, '\'\\\'\'')}'`);
// A JSON string is also a valid string in Python, JavaScript and TOML.
const quoted = (text: string): string => JSON.stringify(text);
const command = (...parts: string[]): string => parts.join(' \\\n  ');
const variable = (name: string, value: string): string => `export ${name}=${shell(value)}`;

const PROMPT = 'Say hello in five words.';
const MAX_TOKENS = 256; // A hard budget needs a limit on the output.

const curl = ({ gateway, secret, model }: Target): string => command(
  `curl ${shell(`${gateway}/v1/chat/completions`)}`,
  `-H ${shell(`Authorization: Bearer ${secret}`)}`,
  `-H ${shell('Content-Type: application/json')}`,
  `-d ${shell(JSON.stringify({ model, max_tokens: MAX_TOKENS, messages: [{ role: 'user', content: PROMPT }] }))}`,
);

const python = ({ gateway, secret, model }: Target): string => `from openai import OpenAI

client = OpenAI(
    base_url=${quoted(`${gateway}/v1`)},
    api_key=${quoted(secret)},
)
response = client.chat.completions.create(
    model=${quoted(model)},
    max_tokens=${MAX_TOKENS},
    messages=[{"role": "user", "content": ${quoted(PROMPT)}}],
)
print(response.choices[0].message.content)`;

const javascript = ({ gateway, secret, model }: Target): string => `import OpenAI from "openai";

const client = new OpenAI({
  baseURL: ${quoted(`${gateway}/v1`)},
  apiKey: ${quoted(secret)},
});
const response = await client.chat.completions.create({
  model: ${quoted(model)},
  max_tokens: ${MAX_TOKENS},
  messages: [{ role: "user", content: ${quoted(PROMPT)} }],
});
console.log(response.choices[0].message.content);`;

// Subagents and background tasks ask for Claude models unless each role has a model.
const CLAUDE_ROLES = ['DEFAULT_OPUS_MODEL', 'DEFAULT_SONNET_MODEL', 'DEFAULT_HAIKU_MODEL'];

const claude = ({ gateway, secret, model }: Target): string => [
  variable('ANTHROPIC_BASE_URL', gateway),
  variable('ANTHROPIC_AUTH_TOKEN', secret),
  ...['MODEL', ...(model.includes('claude') ? [] : CLAUDE_ROLES)].map((role) => variable(`ANTHROPIC_${role}`, model)),
  'claude',
].join('\n');

const codex = ({ gateway, secret, model }: Target): string => [
  variable('QUORATE_KEY', secret),
  command(
    `codex --model ${shell(model)}`,
    ...Object.entries({
      'model_provider': 'quorate',
      'model_providers.quorate.name': 'Quorate',
      'model_providers.quorate.base_url': `${gateway}/v1`,
      'model_providers.quorate.wire_api': 'responses',
      'model_providers.quorate.env_key': 'QUORATE_KEY',
      'web_search': 'disabled', // A hard budget rejects hosted tools unless it has an allowance for them.
    }).map(([key, value]) => `-c ${shell(`${key}=${quoted(value)}`)}`),
  ),
].join('\n');

const gemini = ({ gateway, secret, model }: Target): string => [
  variable('GOOGLE_GEMINI_BASE_URL', gateway),
  variable('GEMINI_API_KEY', secret),
  `gemini --model ${shell(model)}`,
].join('\n');

const agent = (name: string): string => `For this shell only. "quoratectl connect ${name} --write" saves the settings.`;

export const SNIPPETS: Snippet[] = [
  { id: 'curl', label: 'curl', hint: 'Run it in bash, zsh or another POSIX shell.', code: curl },
  { id: 'python', label: 'Python', hint: 'Needs "pip install openai".', code: python },
  {
    id: 'javascript', label: 'JavaScript', hint: 'Needs "npm install openai". Save it as hello.mjs.', code: javascript,
  },
  { id: 'claude', label: 'Claude Code', hint: agent('claude-code'), code: claude },
  { id: 'codex', label: 'Codex', hint: agent('codex'), code: codex },
  { id: 'gemini', label: 'Gemini CLI', hint: `Choose "Use Gemini API key" if asked. ${agent('gemini')}`, code: gemini },
];

// A node that listens on all addresses advertises one that no client can use. The dashboard's host reaches it.
export function reachable(advertised: string, dashboardHost: string): string {
  return advertised.replace(/^(\w+:\/\/)(0\.0\.0\.0|\[::\])?(?=:\d)/, `$1${dashboardHost}`).replace(/\/+$/, '');
}
