// A stored prompt, its versions and its variables.
import { stringifyLossless } from '../../lib/json';

export interface PromptMessage {
  role?: string;
  content?: unknown;
  [member: string]: unknown;
}

export interface PromptText {
  model?: string;
  params?: Record<string, unknown>;
  messages?: PromptMessage[];
  config?: unknown;
  chat?: boolean;
  note?: string;
}

export interface PromptSpec extends PromptText {
  team?: string;
  labels?: Record<string, number | string>;
  aliases?: string[];
  tags?: string[];
  version?: number | string;
  versions?: Record<string, PromptText>;
}

export interface Prompt {
  name: string;
  spec: PromptSpec;
  revision: number;
}

export const promptPath = (name: string): string => `prompts/${encodeURIComponent(name)}`;

export const latestVersion = (prompt: Prompt): number => Number(prompt.spec.version ?? 1);

/** Newest first. */
export const versionNumbers = (prompt: Prompt): number[] =>
  [...Object.keys(prompt.spec.versions ?? {}).map(Number), latestVersion(prompt)].sort((a, b) => b - a);

export const labelsOf = (prompt: Prompt, version: number): string[] =>
  Object.entries(prompt.spec.labels ?? {}).filter(([, to]) => Number(to) === version).map(([label]) => label);

/** The version that a request without a label gets. */
export const servedVersion = (prompt: Prompt): number =>
  Number(prompt.spec.labels?.production ?? latestVersion(prompt));

export const versionTitle = (prompt: Prompt, version: number): string =>
  [`v${version}`, ...labelsOf(prompt, version)].join(' · ');

export function textOf(prompt: Prompt, version: number): PromptText | undefined {
  return version === latestVersion(prompt) ? prompt.spec : prompt.spec.versions?.[version];
}

/** Finds what NAME, NAME@VERSION or NAME@LABEL refers to. */
export function findVersion(prompts: Prompt[], reference: string): { prompt: Prompt; version: number } | undefined {
  const [name, which] = reference.split('@');
  const prompt = prompts.find((p) => p.name === name);
  if (!prompt) return undefined;
  const version = which ? Number(prompt.spec.labels?.[which] ?? which) : servedVersion(prompt);
  return textOf(prompt, version) && { prompt, version };
}

export const placeholderOf = (message: PromptMessage): string =>
  message.type === 'placeholder' && typeof message.name === 'string' ? message.name : '';

const pretty = (value: unknown): string => (typeof value === 'string' ? value : stringifyLossless(value, 2));

function messageLines(message: PromptMessage): string[] {
  if (placeholderOf(message)) return ['', `[placeholder: ${placeholderOf(message)}]`];
  const { role, content, ...rest } = message;
  return ['', `[${role}]`, pretty(content ?? ''), ...Object.entries(rest).map(([k, v]) => `${k}: ${pretty(v)}`)];
}

/** A version as lines of text, for a diff. */
export function asLines(text: PromptText): string {
  const params = Object.entries(text.params ?? {}).sort(([a], [b]) => a.localeCompare(b));
  return [
    ...(text.model ? [`model: ${text.model}`] : []),
    ...params.map(([name, value]) => `${name}: ${pretty(value)}`),
    ...(text.config ? [`config: ${pretty(text.config)}`] : []),
    ...(text.messages ?? []).flatMap(messageLines),
  ].join('\n').trimStart();
}
