// Inputs and outputs as short texts, for tables and forms.
import { asText, parseLossless, stringifyLossless } from '../../lib';
import { readSide, textOf } from '../conversation';

/** The text of the last message, if the value is a conversation that ends with one that has only text. */
function lastText(value: unknown, side: 'input' | 'output'): string | undefined {
  const last = readSide(value, side).messages?.slice(-1)[0];
  return last?.parts.every(({ type }) => type === 'text' || type === 'reasoning') ? textOf(last) : undefined;
}

/** A response without the API's envelope, which is what a person would write as the expected output. */
export const plainOutput = (value: unknown): unknown => lastText(value, 'output') || value;

export function preview(value: unknown, side: 'input' | 'output'): string {
  if (value === null || value === undefined) return '';
  const text = lastText(value, side) || (typeof value === 'string' ? value : stringifyLossless(value));
  return text.slice(0, 1000).replace(/\n\s*\n/g, '\n');
}

export const toEditable = (value: unknown): string => (value === null ? '' : asText(value));

/** An object or a list is stored as JSON, and anything else as text. An untouched value keeps its type. */
export function fromEditable(text: string, original?: unknown): unknown {
  if (text === toEditable(original)) return original ?? null;
  if (text.trim() === '') return null;
  try {
    return /^\s*[[{]/.test(text) ? parseLossless(text) : text;
  } catch {
    return text;
  }
}

export const withTeam = (team: string, description?: string | null): string =>
  [`Team ${team}`, description].filter(Boolean).join(' · ');
