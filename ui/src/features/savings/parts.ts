// The server's division of cost among the parts of requests.
import { apiPath, Completeness, Remote, useApi } from '../../api';

export interface Part {
  part: string;
  kind: string;
  name?: string;
  tokens: number;
  cost_usd: string;
  // Only the definitions of an MCP server have these two.
  sessions?: number;
  unused_sessions?: number;
}
export interface Division { requests: number; unpriced_requests: number; cost_usd: string; parts: Part[] }
export type DividedGroup = Division & Record<string, unknown>;
export interface Advice {
  kind: string;
  saving_usd: string;
  finding: string;
  fix: string;
  // Where the change would have saved most.
  largest?: { team: string; session: string };
}
export interface Turn {
  id: string;
  at_us: number;
  subagent: string;
  model: string;
  cached_tokens: number;
  tokens: Record<string, number>;
}
export interface Report extends Division, Completeness {
  advice: Advice[];
  groups?: DividedGroup[];
  total?: number;
  turns?: Turn[];
  total_turns?: number;
}

// In the order of a prompt and its response.
export const KINDS = [
  { kind: 'definitions', label: 'Definitions', color: '1' },
  { kind: 'system', label: 'System', color: '2' },
  { kind: 'history', label: 'Messages', color: '4' },
  { kind: 'results', label: 'Tool results', color: '3' },
  { kind: 'media', label: 'Media', color: '5' },
  { kind: 'reasoning', label: 'Reasoning', color: '7' },
  { kind: 'answer', label: 'Answer', color: '6' },
  { kind: 'undivided', label: 'Not divided', color: 'other' },
];

export const isDivided = ({ parts }: Division): boolean => parts.some(({ kind }) => kind !== 'undivided');

// A report reads every matching request, so it is refreshed less often than other data.
export const useParts = (params: Record<string, string | number | undefined>): Remote<Report> =>
  useApi(apiPath(['usage', 'parts'], params), { every: 30_000 });
