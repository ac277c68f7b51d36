// The causes of prompt cache misses. `quoratectl cache misses` has the same advice, in client/cmd/cmd_cache_misses.c.
const CAUSES = new Map(Object.entries({
  system_changed: ['System prompt changed', 'Move text that varies, such as the time, into the last message.'],
  tools_changed: ['Tools changed', 'Send the same tools in the same order in every request.'],
  model_changed: ['Model changed', 'Keep one model per conversation; on a route, set sticky: prefix.'],
  messages_changed: ['Earlier messages changed', 'Only append messages, and trim the history rarely, in large steps.'],
  parameters_changed: ['Parameters changed', 'Keep reasoning, tool choice, output format and cache key the same.'],
  expired: ['Expired', 'Ask for a longer lifetime, such as prompt_cache.ttl: 1h on the route.'],
  too_short: ['Too short', 'Lengthen the repeated part, or use a model with a lower minimum.'],
  not_marked: ['Not marked', 'Add cache marks, or set prompt_cache.marks: always on the route.'],
  account_changed: ['Other account', 'Keep conversations on one account with sticky: prefix on the route.'],
  failover: ['Failover', 'Fix the target that failed, or raise its limits.'],
  gateway_changed: ['Changed by the gateway', 'Change routes, guardrails and stored prompts less often.'],
  never_read: ['Written but never read', 'Mark only what later requests repeat, such as the system prompt.'],
  unexplained: ['Unexplained', "If it is frequent, ask the provider or enlarge the server's cache."],
}));

export const titleOf = (cause: string): string => CAUSES.get(cause)?.[0] ?? cause;
export const fixOf = (cause: string): string => CAUSES.get(cause)?.[1] ?? '';
