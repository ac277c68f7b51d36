// Rate limits. They show the shares that the leader has leased to nodes, whether or not these are used yet.
import icon from 'icons/speedometer2.svg';
import trash from 'icons/trash3.svg';
import { ReactNode } from 'react';
import { apiPath, Resource, seesAll, useList } from '../../api';
import { Button, Column, Empty, Input, Loaded, Meter, openDialog, Page, Table } from '../../design';
import { count, duration, link, plural, setParams, useParam } from '../../lib';
import { confirmDeletion, CoverageGaps, EditorButton, mayWrite, partOfOwnTeam, saveEdits } from '../resources';
import { LimitShares, SharedLimit } from './LimitShares';
import { describeMatch, Match } from './scope';

type Stored = Resource<Record<string, unknown>>;

interface Limit extends SharedLimit {
  each?: string;
  values?: number;
  match?: Match;
  stored?: Stored;
  limit: number;
  held: number;
  free: number;
  resets_after_ms: number | null;
  nodes: { node: string; held: number; closing: boolean }[];
}

// One rate of a limit with `each`. `items` are the values that hold the most.
type Summary = Pick<Limit, 'name' | 'of' | 'rate' | 'held'> & { values: number; items: Limit[] };

const SHOWN_VALUES = 5;
const FOUND_VALUES = 100;

const heldCell = ({ held, limit, free }: Limit): JSX.Element => (
  <span className="budget-used">
    <Meter label="Share that nodes hold" value={held / limit} tone={free === 0 ? 'warn' : 'accent'} />
    <span>{count(held)}</span>
  </span>
);

const resetText = (ms: number | null): string => (ms === null ? 'request ends' : duration(ms * 1000));

const isRate = (name: string): boolean => /_per_|^concurrency$/.test(name);

function removeRate({ name, spec }: Stored, rate: string): void {
  const others = Object.keys(spec).filter((other) => isRate(other) && other !== rate);
  if (others.length === 0) return confirmDeletion('limit', name);
  const words = (text: string): string => text.replaceAll('_', ' ');
  return openDialog({
    title: `Remove ${words(rate)} from ${name}`,
    text: `Its other rates stay: ${words(others.join(', '))}.`,
    button: 'Remove rate',
    danger: true,
    done: 'The rate is removed.',
    run: () => saveEdits([{ kind: 'limit', name, base: spec, spec: { ...spec, [rate]: undefined } }]),
  });
}

// A value of a limit with `each` is changed through that limit, and cannot be deleted alone.
function actionsCell({ name, rate, stored }: Limit): ReactNode {
  return stored && !stored.read_only && mayWrite('limit') && (
    <>
      <EditorButton small kind="limit" name={stored.name} />
      {name === stored.name && <Button small variant="ghost" icon={trash} label={`Delete ${name}`} onClick={() => removeRate(stored, rate)} />}
    </>
  );
}

// The status has no summary of a limit with `each` whose values are all idle.
function rowsOfEach({ name, spec }: Stored, summaries: Summary[]): Limit[] {
  const summaryOf = (rate: string): Summary | undefined => summaries.find((s) => s.name === name && s.rate === rate);
  const rates =
    typeof spec.each === 'string' ? Object.entries(spec).filter(([rate]) => isRate(rate)) : [];
  return rates.map(([rate, limit]) => ({
    name,
    of: 'limit',
    rate,
    limit: Number(limit),
    each: String(spec.each),
    values: summaryOf(rate)?.values ?? 0,
    held: summaryOf(rate)?.held ?? 0,
    free: 0,
    resets_after_ms: null,
    nodes: [],
  }));
}

function scopeOf({ of, name, match, each }: Limit): string {
  if (of !== 'limit') return `${of} ${name}`;
  const value = name.includes('/') && name.slice(name.indexOf('/') + 1);
  return [match && (describeMatch(match) || 'all requests'), each && `each ${each}`, value].filter(Boolean).join(', ');
}

const REFUSED = link(['requests'], { filter: 'error=true (code=rate_limit_exceeded or code=concurrency_exceeded)' });

const COLUMNS: Column<Limit>[] = [
  { id: 'name', title: 'Limit', value: (row) => row.name },
  { id: 'scope', title: 'Applies to', value: scopeOf },
  { id: 'of', title: 'Kind', width: 96, hidden: true, value: (row) => (row.each ? `each ${row.each}` : row.of) },
  { id: 'limit', title: 'Maximum', numeric: true, value: (row) => row.limit, cell: (row) => count(row.limit) },
  { id: 'rate', title: 'Unit', width: 184, value: (row) => row.rate.replaceAll('_', ' ') },
  {
    id: 'held',
    title: 'Held by nodes',
    width: 168,
    isWhole: true,
    value: (row) => row.held,
    cell: (row) => (row.each ? `${count(row.held)} for ${plural(row.values ?? 0, 'value')}` : heldCell(row)),
  },
  {
    id: 'free',
    title: 'Available',
    numeric: true,
    value: (row) => row.free,
    cell: (row) => (row.each ? '' : count(row.free)),
  },
  {
    id: 'nodes',
    title: 'Held by each node',
    hidden: true,
    value: (row) =>
      row.nodes.map(({ node, held, closing }) => `${node}: ${count(held)}${closing ? ' (closing)' : ''}`).join(', '),
  },
  {
    id: 'back',
    title: 'Resets after',
    width: 116,
    value: (row) => row.resets_after_ms ?? 0,
    cell: (row) => (row.each ? '' : resetText(row.resets_after_ms)),
  },
  { id: 'actions', title: 'Actions', width: 84, cell: actionsCell },
];

export function LimitsScreen(): JSX.Element {
  const prefix = useParam('prefix');
  const params = prefix === '' ? { values: SHOWN_VALUES } : { values: FOUND_VALUES, prefix };
  const limits = useList<Limit | Summary>(apiPath(['status', 'limits'], { each: 'true', ...params }), { every: 2000 });
  const specs = useList<Stored>('limits', { every: 30_000 });
  const summaries = limits.data?.filter((item): item is Summary => 'items' in item) ?? [];
  const rows = limits.data?.flatMap((item) => ('items' in item ? item.items : [item])) ?? [];
  const withEach = specs.data?.flatMap((limit) => rowsOfEach(limit, summaries)) ?? [];
  const hasMore = summaries.some(({ values, items }) => values > items.length);
  const byName = new Map(specs.data?.map((limit) => [limit.name, limit]));
  const withMatch = (row: Limit): Limit => {
    const limit = row.of === 'limit' && byName.get(row.name.split('/')[0] ?? '');
    return limit ? { ...row, match: (limit.spec.match ?? {}) as Match, stored: limit } : row;
  };
  const actions = (
    <>
      <Button href={REFUSED}>View refused requests</Button>
      <EditorButton kind="limit" initial={partOfOwnTeam()} />
    </>
  );
  const empty = (
    <Empty icon={icon} title={seesAll() ? 'No rate limits yet' : 'This team has no rate limit of its own'}>
      {seesAll()
        ? 'A rate limit caps requests, tokens or concurrent calls for a team, key, user or model, across all nodes.'
        : 'Any limits of the organization still apply.'}
    </Empty>
  );
  return (
    <Page
      title="Rate limits"
      description="Limits apply across the cluster. Nodes hold capacity in advance, so some of it may be unused."
      actions={actions}>
      {withEach.length > 0 && (
        <Input
          type="search"
          className="budget-search"
          aria-label="Find a value"
          placeholder="Find a user, key or other value by prefix"
          value={prefix}
          onChange={(text) => setParams({ prefix: text })}
        />
      )}
      <Loaded of={limits}>
        {() => (
          <Table
            main
            label="Rate limits"
            columns={COLUMNS}
            rows={[...withEach, ...rows].map(withMatch)}
            defaultSort="name"
            empty={empty}
            rowKey={(row) => `${row.of} ${row.name} ${row.rate}`}
          />
        )}
      </Loaded>
      {hasMore && (
        <p className="muted small">
          Only the values that hold the most are shown. Search to find others, or run <code>quoratectl limit status --all</code>.
        </p>
      )}
      <CoverageGaps kind="limit" />
      <LimitShares limits={rows} />
    </Page>
  );
}
