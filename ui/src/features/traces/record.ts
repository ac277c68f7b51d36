// What a record says about itself, in the same terms as the query API.
import { duration } from '../../lib';
import { fields, firstText, list } from '../conversation/read/json';
import { Row, SpanEvent } from './types';

export const isError = (row: Row): boolean => row.status >= 400 || (row.code !== '' && row.code !== 'warning');

export const isRequest = (row: Row): boolean => row.kind === 'request';

// What a score, a queue or a dataset refers to. A root span stands for its whole trace.
export const subjectOf = (row: Row): { trace: string; span?: string } =>
  ({ trace: row.trace ?? row.id, span: row.parent || isRequest(row) ? row.id : undefined });

const targetOf = (row: Row): string => (row.provider === '' ? row.model : `${row.provider}/${row.model}`);

// The gateway refused the request before it called a provider.
export const isRefused = (row: Row): boolean =>
  isRequest(row) && isError(row) && (row.targets?.every(({ outcome }) => outcome === 'skipped') ?? row.provider === '');

export function servedBy(row: Row): string {
  if (row.cache_hit) return 'Cache';
  return isRefused(row) ? '' : targetOf(row);
}

// The gateway itself responded, as it does to a request for the list of models.
export const isOwnResponse = (row: Row): boolean => isRequest(row) && !isError(row) && row.attempts === 0;

export const nameOf = (row: Row): string => row.name || row.model_asked || targetOf(row) || row.rpc_method
  || (isRequest(row) ? 'Request without a model' : row.kind);

export const costOf = (row: Row): string | undefined =>
  (Number(row.cost_usd) > 0 ? row.cost_usd : row.estimated_cost_usd ?? (row.unpriced ? undefined : '0'));

// The filter for traces with a call that had no price.
export const HAS_UNPRICED = 'any(unpriced=true)';

const WAITS: Partial<Record<string, string>> = {
  queue: 'in the provider’s queue', rate_limit: 'for a rate limit', budget: 'for reserved budget',
  guardrail: 'for a guardrail', cache: 'for the response cache', retry: 'before a retry',
  authorizer: 'for an authorizer',
};

export const waitOf = (row: Row): string | undefined =>
  row.wait_reason && `${duration(row.wait_us)} ${WAITS[row.wait_reason] ?? `(${row.wait_reason})`}`;

export const tokensOf = (row: Row): number => row.input_tokens + row.output_tokens;

// The kind that decides a span's icon and color.
export function typeOf(row: Row): string {
  if (!isRequest(row)) return row.kind;
  return row.rpc_method ? 'tool' : 'generation';
}

// One line that says why a record failed, in the provider's words if there are any.
export function errorText(row: Row): string {
  const last = row.targets?.[row.targets.length - 1];
  return (isRefused(row) && last?.code === row.code && last.why) || last?.message || row.why || row.code;
}

export const eventsOf = (row: Row): SpanEvent[] => list(row.events).map(fields).map((event) => ({
  name: firstText(event.name), time_us: Number(event.time_us) || 0, attributes: fields(event.attributes),
}));

export interface Exception { type: string; message: string; stack: string }

// Events expire with the content, but the metadata repeats the last exception.
export function exceptionsOf(row: Row): Exception[] {
  const thrown = eventsOf(row).filter((event) => event.name === 'exception').map((event) => fields(event.attributes));
  return (thrown.length > 0 ? thrown : [fields(row.metadata)]).map((attributes) => ({
    type: firstText(attributes['exception.type']),
    message: firstText(attributes['exception.message']),
    stack: firstText(attributes['exception.stacktrace']),
  })).filter(({ type, message, stack }) => type + message + stack !== '');
}
