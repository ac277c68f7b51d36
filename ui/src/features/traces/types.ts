// What the admin API returns for requests, spans, traces, sessions and users. Times are microseconds.

// What became of a request at one of its targets.
export interface Target {
  target: string;
  outcome: 'skipped' | 'failed' | 'raced' | 'served';
  status?: number;
  code?: string;
  why?: string;
  message?: string; // The provider's own words.
  end_us?: number;
}

export interface Finding { guardrail: string; in: string; action: string; what: string; where: string; count: number }

export interface SpanEvent { name: string; time_us: number; attributes?: Record<string, unknown> }

// A gateway request, a span or a score.
export interface Row {
  id: string;
  kind: string;
  at_us: number;
  seen_us: number;
  total_us: number;
  first_byte_us: number;
  overhead_us: number;
  wait_us?: number;
  wait_reason?: string;
  share?: string;
  priority?: number;
  team: string;
  key: string;
  name?: string;
  trace?: string;
  parent?: string;
  // The span that a request is joined with.
  span_id?: string;
  user?: string;
  session?: string;
  node?: string;
  source?: string;
  agent?: string;
  rpc_method?: string;
  client_ip?: string;
  environment?: string;
  release?: string;
  project?: string;
  prompt?: string;
  prompt_version?: number;
  model_asked: string;
  provider: string;
  model: string;
  status: number;
  code: string;
  why: string;
  chosen?: string;
  diverted_from?: string;
  diverted_reason?: string;
  finish_reason?: string;
  cut_off?: boolean;
  paid_twice_usd?: string;
  attempts: number;
  targets?: Target[];
  findings?: Finding[];
  stream: boolean;
  client_left: boolean;
  input_tokens: number;
  output_tokens: number;
  cached_tokens: number;
  cost_usd: string;
  list_cost_usd?: string;
  charged_usd?: string;
  estimated_cost_usd?: string;
  // What sums count of a record.
  net_input_tokens?: number;
  net_output_tokens?: number;
  net_cached_tokens?: number;
  net_cost_usd?: string;
  tags?: unknown;
  metadata?: unknown;
  details?: unknown;
  links?: unknown;
  events?: unknown;
  input?: unknown;
  output?: unknown;
  input_preview?: string;
  output_preview?: string;
  cache_hit?: boolean;
  unpriced?: boolean;
  cache_savings_usd?: string;
  cache_miss?: string;
  cache_miss_detail?: string;
  cache_miss_earlier?: string;
  cache_loss_usd?: string;
  budget?: string;
  cut?: boolean;
  content_hidden?: boolean;
  content_dropped?: string;
  author?: string;
  scores?: Row[];
}

// A trace, a session or a user, with totals over its records.
export interface Totals extends Row { traces: number; span_count: number; errors: number }

export interface Trace extends Totals { spans: Row[] }
