// The one form into which the messages of every API and SDK are read.

export interface TextPart { type: 'text'; text: string }
// `text` is empty if the provider returned the reasoning encrypted.
export interface ReasoningPart { type: 'reasoning'; text: string }
export interface CallPart { type: 'call'; id: string; name: string; args: unknown; result?: ResultPart }
export interface ResultPart { type: 'result'; id: string; name: string; parts: Part[]; failed: boolean }
// A file, given as `base64`, as a `url` that is never fetched, or as the ID of an upload in `stored`.
export interface MediaPart { type: 'media'; mime: string; name: string; base64?: string; url?: string; stored?: string }
// Anything that has no better form. It is shown as JSON, so that nothing is left out.
export interface DataPart { type: 'data'; value: unknown }

export type Part = TextPart | ReasoningPart | CallPart | ResultPart | MediaPart | DataPart;

export interface Message {
  role: string; // `system`, `user`, `assistant`, `tool`, or the sender's own word.
  name?: string;
  parts: Part[];
}
