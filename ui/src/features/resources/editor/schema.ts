// The server's description of resource kinds (GET schema), and how a form presents it.
import { call, Remote, useRemote } from '../../../api';
import { isSpec, Spec, Value } from './values';

export interface FieldSchema {
  name: string;
  type: string;
  description?: string;
  default?: string;
  expects?: string;
  required?: boolean;
  values?: string[];
  kind?: string;
  max_bytes?: number;
  when?: { field: string; prefixes: string[]; negated: boolean };
  fields?: FieldSchema[];
  item?: FieldSchema;
}
export interface KindSchema { name: string; plural: string; description: string; fields: FieldSchema[] }
export interface Vendor { name: string; dialect: string; base_url?: string; url_form?: string; key_env?: string }
export interface Schema { kinds: KindSchema[]; vendors: Vendor[] }

let loaded: Schema | undefined;

const loadSchema = async (): Promise<Schema> => loaded ??= await call<Schema>('GET', 'schema');

export function useSchema(): Remote<Schema> {
  const load = async (): Promise<Remote<Schema>> => ({ data: await loadSchema() });
  const remote = useRemote('schema', load, { every: 0 });
  return loaded ? { data: loaded } : remote;
}

export const pluralOf = (kind: string): string => loaded?.kinds.find((k) => k.name === kind)?.plural ?? `${kind}s`;

const WORDS: Record<string, string> = {
  api: 'API', aws: 'AWS', byok: 'BYOK', ca: 'CA certificate', hd: 'HD', id: 'ID', ips: 'IPs', json: 'JSON',
  mcp: 'MCP', mtok: '1M tokens', oauth: 'OAuth', oidc: 'OIDC', org: 'organization', pricefeed: 'price feed',
  pricelist: 'price list', ratecard: 'rate card', ttl: 'TTL', tz: 'time zone', url: 'URL', us: 'US', usd: 'USD',
};
const LABELS: Record<string, string> = {
  'tag.<k>': 'Tags', 'can': 'Permissions', 'on': 'Inspects', 'each': 'Separately for each',
  'when': 'Conditions',
};

export const wordsOf = (name: string): string => name.split('_').map((word) => WORDS[word] ?? word).join(' ');
export const labelOf = (name: string): string => LABELS[name] ?? wordsOf(name).replace(/^./, (c) => c.toUpperCase());

// The fields that most people set, in order, by the path of their object. Required fields are always shown.
const MATCH = 'team key user';
const COMMON: Record<string, string> = {
  'provider': 'vendor dialect base_url api_key',
  'model': 'input_usd_per_mtok output_usd_per_mtok same_as max_input_tokens max_output_tokens',
  'route': 'targets strategy quality fallbacks',
  'route.quality': 'score floor teams exploration',
  'route.targets': 'model weight',
  'route.fallbacks': 'model',
  'route.cache': 'ttl scope',
  'team': 'models record_content',
  'key': 'team expires models can',
  'budget': 'match each limit unit window.every mode low_balance',
  'budget.match': MATCH,
  'limit': 'match requests_per_minute tokens_per_minute concurrency each',
  'limit.match': MATCH,
  'webhook': 'url secret format events team',
  'guardrail': 'checks on applies_to match',
  'guardrail.match': MATCH,
  'guardrail.checks': 'type action entities deny words allow_hosts max schema url provider model question',
  'prompt': 'model messages team note',
  'evaluator': 'type team target percent prompt model key value pattern schema',
  'backup': 'every keep directory url region access_key_id secret_access_key',
  'mcp_server': 'url api_key tools argument_rules',
  'mcp_server.argument_rules': 'tool argument path_prefix allow max optional',
  'toolset': 'tools',
  'authorizer': 'url format prefix header keys send',
  'ratecard': 'match trust_headers markup_percent prices',
  'ratecard.match': MATCH,
  'ratecard.prices': 'model input_usd_per_mtok output_usd_per_mtok cache_read_usd_per_mtok',
  'alert': 'budget thresholds measure above min_value below window group_by',
};
const COMMON_OTHERWISE = 4;

export function commonFields(place: string, fields: FieldSchema[]): FieldSchema[] {
  const names = COMMON[place]?.split(' ') ?? fields.slice(0, COMMON_OTHERWISE).map((f) => f.name);
  const listed = names.flatMap((name) => fields.filter((f) => f.name === name));
  return [...listed, ...fields.filter((f) => f.required && !listed.includes(f))];
}

// Whether a field has an effect beside the other values of its object.
export function applies({ when }: FieldSchema, siblings: FieldSchema[], spec: Spec): boolean {
  if (!when) return true;
  const value = String(spec[when.field] ?? siblings.find((f) => f.name === when.field)?.default ?? '');
  return when.prefixes.some((prefix) => value.startsWith(prefix)) !== when.negated;
}

// The value with which a new object, list item or required field starts.
export function blank(field: FieldSchema): Value {
  if (field.type === 'list') return field.item?.type === 'object' ? [blank(field.item)] : [];
  if (field.type === 'secret') return { value: '' };
  if (field.type === 'map') return {};
  if (field.type !== 'object') return '';
  const needed = (field.fields ?? []).filter((f) => f.required && !f.when && ['object', 'list'].includes(f.type));
  return Object.fromEntries(needed.map((f) => [f.name, blank(f)]));
}

// The fields of the kind "setting" are divided among its resources. Those of all but one say so in their description.
export const belongsTo = (setting: string, { description = '' }: FieldSchema): boolean =>
  (/^For (\w+): /.exec(description)?.[1] ?? 'reporting') === setting;

export const rootOf = (kind: KindSchema): FieldSchema => ({ name: kind.name, type: 'object', fields: kind.fields });

type Visit = (field: FieldSchema, value: Value, path: string) => Value;

// Copies a value, replacing each part that the schema describes with what `visit` returns.
export function mapFields(field: FieldSchema | undefined, value: Value, visit: Visit, path = 'spec'): Value {
  if (!field) return value;
  if (field.type === 'list' && Array.isArray(value)) {
    return value.map((item, i) => mapFields(field.item, item, visit, `${path}.${i}`));
  }
  if (field.type === 'object' && isSpec(value)) {
    return Object.fromEntries(Object.entries(value).map(([name, member]) => (
      [name, mapFields(field.fields?.find((f) => f.name === name), member, visit, `${path}.${name}`)])));
  }
  return visit(field, value, path);
}
