// Builds a run's tree from its live child keys, and from the recorded requests, which outlast the keys.
import { Group } from '../../api';

export interface ChildKey {
  id: string;
  name: string | null;
  root: string;
  team: string | null;
  // From the top of the tree down, as in "ID:name/ID".
  path: string;
  status: 'active' | 'revoked' | 'expired';
  amount: string;
  // By this key and all below it, according to the ledger.
  spent: string;
  reserved: string;
  remaining: string;
  set_aside: boolean;
  user: string | null;
  created_at: string;
  expires_at: string;
}

// A child key's budget counts the amount charged, so that is what a run has spent.
export const MEASURES = [
  'count', 'sum(charged)', 'sum(error)', 'min(start)', 'max(start)', 'max(end)',
  'max(child_budget)', 'max(child_root_budget)',
];

export interface Branch {
  id: string;
  name: string;
  path: string;
  depth: number;
  key?: ChildKey;
  // What the key was given, according to its requests.
  budget?: string;
  children: Branch[];
  // Picodollars of the key's own requests.
  own: bigint;
  // These cover the key and all below it. Times are Unix milliseconds.
  cost: bigint;
  requests: number;
  errors: number;
  first: number;
  last: number;
  end: number;
}

// Old records do not have it.
export function budgetIn(group: Group | undefined, field: 'child_budget' | 'child_root_budget'): string | undefined {
  const amount = group?.[`max(${field})`];
  return Number(amount) > 0 ? String(amount) : undefined;
}

const DECIMALS = 12;

function toPicodollars(dollars: string): bigint {
  const [whole = '0', fraction = ''] = dollars.split('.');
  return BigInt(whole + fraction.padEnd(DECIMALS, '0').slice(0, DECIMALS));
}

export function toDollars(picodollars: bigint): string {
  const digits = picodollars.toString().padStart(DECIMALS + 1, '0');
  return `${digits.slice(0, -DECIMALS)}.${digits.slice(-DECIMALS)}`;
}

// The ledger is exact and current, but knows a key only until it ends.
export const spendOf = (branch: Branch): string => branch.key?.spent ?? toDollars(branch.cost);

// Returns the branches from the top down to `path`, and adds those that are missing.
function lineOf(path: string, known: Map<string, Branch>): Branch[] {
  const line: Branch[] = [];
  for (const segment of path.split('/')) {
    const parent = line[line.length - 1];
    const [id = '', name = id] = segment.split(':');
    let branch = known.get(id);
    if (!branch) {
      const place = { path: parent ? `${parent.path}/${segment}` : segment, depth: line.length, children: [] };
      branch = { id, name, ...place, own: 0n, cost: 0n, requests: 0, errors: 0, first: Infinity, last: 0, end: 0 };
      known.set(id, branch);
      parent?.children.push(branch);
    }
    line.push(branch);
  }
  return line;
}

// Returns the run's branches, each parent before its children, and siblings in the order in which they began.
export function buildTree(run: string, keys: ChildKey[], byPath: Group[]): Branch[] {
  const known = new Map<string, Branch>();
  for (const key of keys) {
    const branch = lineOf(key.path, known).pop();
    if (branch) Object.assign(branch, { key, first: Date.parse(key.created_at) });
  }
  for (const group of byPath) {
    const line = lineOf(String(group.child_path), known);
    const cost = toPicodollars(String(group['sum(charged)'] ?? 0));
    for (const branch of line) {
      branch.own += branch.depth === line.length - 1 ? cost : 0n;
      branch.cost += cost;
      branch.requests += Number(group.count);
      branch.errors += Number(group['sum(error)']);
      branch.first = Math.min(branch.first, Number(group['min(start)']) / 1000);
      branch.last = Math.max(branch.last, Number(group['max(start)']) / 1000);
      branch.end = Math.max(branch.end, Number(group['max(end)']) / 1000);
    }
    const [first, own] = [line[0], line[line.length - 1]];
    if (own) own.budget ??= budgetIn(group, 'child_budget');
    if (first) first.budget ??= budgetIn(group, 'child_root_budget');
  }
  const flatten = (branch: Branch): Branch[] =>
    [branch, ...branch.children.sort((a, b) => a.first - b.first || a.id.localeCompare(b.id)).flatMap(flatten)];
  const top = known.get(run);
  return top ? flatten(top) : [];
}
