// Decides which fields a form offers. A field that has a value is always shown, whatever this says.
import { mayChange } from '../../../api';
import { applies, FieldSchema } from './schema';
import { Spec } from './values';

// `spec` is the object that has the field, and `root` the spec of the whole resource.
type Test = (spec: Spec, root: Spec) => boolean;
// The tests by the place of an object, and by the names of its fields.
type Rules = Record<string, Record<string, Test>>;

const isOn = (spec: Spec, name: string): boolean =>
  spec[name] !== undefined && spec[name] !== false && !(name === 'identity' && spec[name] === 'none');
const beside = (names: string): Test => (spec) => names.split(' ').some((name) => isOn(spec, name));
const without = (names: string): Test => (spec, root) => !beside(names)(spec, root);
const never: Test = () => false;
const isCustom = without('vendor');
const hasChoice: Test = (_, { targets }) => Array.isArray(targets) && targets.length > 1;

// The server refuses these combinations. The schema's `when` cannot express them.
const ACCEPTED: Rules = {
  'alert': {
    'measure above below source filter group_by window every min_count team webhook description': without('budget thresholds'),
    'budget thresholds': without('measure'),
    'above': without('below'),
    'below': without('above'),
    'min_value': ({ above }) => /x\s*$/i.test(String(above)),
  },
  'backup': {
    'directory': without('url'),
    'url prefix region access_key_id secret_access_key allow_private': without('directory'),
  },
  'budget': {
    'window.every window.tz window.start window.anchor': without('prepaid'),
    'limit window alerts near_end counts max_request_share lost_calls': without('prepaid'),
    'low_balance release_after': beside('prepaid'),
    'unit': ({ prepaid, unit = 'usd' }) => !prepaid || unit === 'usd',
    'mode': ({ prepaid, mode = 'hard' }) => !prepaid || mode === 'hard',
    'allowance hosted_tool_allowance max_request_share': ({ unit }) => unit !== 'requests',
    'hosted_tool_allowance': without('allowance'),
    'on_quorum_loss': without('prepaid'),
    'overdraft_per_node': ({ on_quorum_loss: choice }) => choice === 'open',
    'overdraft_per_value': ({ on_quorum_loss: choice, each }) => choice === 'open' && Boolean(each),
    'self_approve': ({ prepaid, each, match }) => !prepaid && (each ? each === 'user' : Boolean((match as Spec | undefined)?.user)),
    'self_approve_max': beside('self_approve'),
    'exceptions': ({ each }) => each === 'team',
    'grants rollover pool borrow': without('prepaid'),
  },
  'budget.match': { 'provider model': (_, root) => !root.prepaid },
  'limit': { exceptions: ({ each }) => each === 'team' },
  'key': { user: without('oidc_group'), oidc_group: without('user') },
  'key.pin': { user: (_, root) => without('user oidc_group')(root, root) },
  'mcp_server': {
    'oauth identity api_key_header': without('user_oauth'),
    'user_oauth': without('oauth identity api_key_header'),
    'api_key oauth': without('identity'),
    'identity': without('api_key'),
    'api_key_header': (spec) => isOn(spec, 'api_key') && !isOn(spec, 'oauth'),
  },
  'model': {
    'input_usd_per_mtok output_usd_per_mtok': without('same_as'),
    'same_as': without('input_usd_per_mtok output_usd_per_mtok'),
    'router_fee_usd_per_mtok': beside('router'),
    'peak_hours': beside('off_peak_multiplier'),
  },
  'provider': {
    base_url: ({ dialect }) => dialect !== 'sim',
    api_key: without('api_keys identity'),
    api_keys: without('api_key identity'),
    api_key_header: beside('api_key api_keys'),
    identity: without('api_key api_keys'),
    federation: beside('identity'),
    max_input_tokens: beside('input_usd_per_mtok output_usd_per_mtok'),
  },
  'ratecard': { trust_headers: ({ match }) => Object.keys((match as Spec | undefined) ?? {}).some((name) => /^(user$|tag)/.test(name)) },
  'route.quality': { floor: without('ceiling'), ceiling: without('floor') },
  'route.targets': { 'provider model set': without('route'), 'route': without('provider model') },
  'route.fallbacks': { 'provider model set': without('route'), 'route': without('provider model') },
  'webhook': { url: ({ format }) => format !== 'slack' && format !== 'teams' },
};

// These have no use otherwise, are beyond the role, or are written by the cluster or another screen.
const USEFUL: Rules = {
  'alert': { 'budget thresholds': beside('budget thresholds') },
  'backup': { 'prefix region access_key_id secret_access_key allow_private': beside('url') },
  'budget': {
    'unit mode': without('prepaid'),
    'prepaid counts on_quorum_loss grants pool borrow': mayChange,
    lost_calls: ({ mode = 'hard' }) => mode === 'hard',
  },
  'budget.match': { org: mayChange },
  'key': {
    'hash hashes oidc_group see_amounts byok': mayChange,
    'delegate_depth': ({ can }) => Array.isArray(can) && can.includes('delegate'),
    'personal': never,
  },
  'limit.match': { org: mayChange },
  'mcp_server': { aws_region: ({ identity }) => identity === 'aws', pins: never },
  'pricelist': { 'held rejected': never },
  'prompt': { 'version versions': never },
  'provider': {
    aws_region: (spec, root) => isCustom(spec, root) || /bedrock|aws/.test(`${String(spec.vendor)} ${String(spec.identity)}`),
    api_version: (spec, root) => isCustom(spec, root) || String(spec.vendor).startsWith('azure'),
    beta_flags: ({ dialect }) => dialect !== 'openai',
    drill: never,
  },
  'ratecard': { markup_percent: without('discount_percent'), discount_percent: without('markup_percent') },
  'route': { strategy: hasChoice },
  'route.targets': { weight: hasChoice },
  'route.fallbacks': { weight: never },
  'webhook': { 'events names': ({ format }) => format !== 'otlp' },
};

export interface Scope { place: string; fields: FieldSchema[]; spec: Spec; root: Spec }

const passes = (rules: Rules, { name }: FieldSchema, { place, spec, root }: Scope): boolean =>
  Object.entries(rules[place] ?? {}).every(([names, test]) => !names.split(' ').includes(name) || test(spec, root));

const isAccepted = (field: FieldSchema, scope: Scope): boolean =>
  applies(field, scope.fields, scope.spec) && passes(ACCEPTED, field, scope);

export const isOffered = (field: FieldSchema, scope: Scope): boolean =>
  field.name !== 'managed_by' && isAccepted(field, scope) && passes(USEFUL, field, scope);

// Whether the field has a value that the other choices rule out.
export function conflicts(field: FieldSchema, scope: Scope): boolean {
  const value = scope.spec[field.name];
  return value !== undefined && String(value) !== field.default && !isAccepted(field, scope);
}

export const mayChoose = (place: string, word: string): boolean => place !== 'key.can' || word !== 'prompts' || mayChange();
