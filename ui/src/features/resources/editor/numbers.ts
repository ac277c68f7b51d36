// Reads what is typed into a field that takes a number.
import { ApiError, messageOf } from '../../../api';
import { AmountRule, readAmount } from '../../../lib';
import { FieldSchema, KindSchema, mapFields, rootOf } from './schema';
import { Exact, numberOrText, Spec, Value } from './values';

// Text that is no number. It stays in the draft, and must not reach the server, which might read it differently.
class Unreadable extends Exact {
  constructor(text: string, readonly reason: string) {
    super(text);
  }
}

// The server knows which fields take "10%", "3x", "1e-7" or "500 tokens".
const FOR_SERVER = /^\d+((\.\d+)?( ?[%x]|e[+-]?\d+)| ?\w*(tokens|requests))$/i;

function kindOf({ type, name }: FieldSchema, place: string, siblings: Spec): AmountRule['kind'] | undefined {
  if (/^alert\.(above|below|min_value)$/.test(place)) return /cost|charged/.test(String(siblings.measure)) ? 'money' : undefined;
  if (type !== 'decimal') return type === 'integer' ? 'count' : undefined;
  if (/^budget\.(limit|.*allowance|self_approve.*)$/.test(place)) return (siblings.unit ?? 'usd') === 'usd' ? 'money' : 'count';
  if (['low_balance', 'flat_usd_per_hour', 'probe_usd_per_day'].includes(name)) return 'money';
  return name === 'min' || name === 'max' ? 'number' : 'rate';
}

export function readScalar(field: FieldSchema, text: string, place: string, siblings: Spec): Value {
  const kind = kindOf(field, place, siblings);
  if (!kind) return text;
  if (FOR_SERVER.test(text)) return numberOrText(text);
  try {
    return numberOrText(readAmount(text, { kind, signed: kind === 'rate' || kind === 'number' }).replace('+', ''));
  } catch (error) {
    return new Unreadable(text, messageOf(error));
  }
}

// Throws for the first unreadable number, in the form in which the API reports a field.
export function checkNumbers(kind: KindSchema, spec: Spec): void {
  mapFields(rootOf(kind), spec, (_, value, path) => {
    if (value instanceof Unreadable) throw new ApiError(0, 'form', `${path}: ${value.reason}`, { field: path });
    return value;
  });
}
