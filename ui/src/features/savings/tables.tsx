// Cost by part: as one list, and for each team, user or other group.
import { Column, Meter, Money, Table } from '../../design';
import { compact, count, NONE, percent, plural, sentence } from '../../lib';
import { DividedGroup, Division, KINDS, Part } from './parts';
import { useFirst } from './useFirst';
import './savings.css';

export const ABOUT_PARTS = 'Estimated from the size of each part. The parts add up to the cost of the recorded requests.';

function noteOf({ kind, name, sessions = 0, unused_sessions: unused }: Part): string {
  if (kind === 'undivided') return 'Context at the provider, fees, and small or other requests';
  if (kind === 'definitions' && !name) return 'Tools outside MCP servers';
  if (kind === 'history') return 'Questions, earlier answers and tool calls';
  return unused ? `Never called in ${count(unused)} of ${plural(sessions, 'session')}` : '';
}

// `brief` is for a narrow place.
export function PartsTable({ of, brief }: { of: Division; brief?: boolean }): JSX.Element {
  const [rows, more] = useFirst(of.parts, 12);
  const total = Number(of.cost_usd);
  const share = ({ part, cost_usd: usd }: Part): JSX.Element => (
    <span className="savings-share">
      <Meter value={Number(usd) / total} label={`Share of ${part}`} />{percent(Number(usd) / total)}
    </span>
  );
  const columns: Column<Part>[] = [
    { id: 'part', title: 'Part', value: (p) => sentence(p.part) },
    { id: 'note', title: 'Note', value: noteOf, sort: false, phone: 'none', hidden: brief ?? !of.parts.some(noteOf) },
    { id: 'tokens', title: 'Tokens', numeric: true, width: 90, value: (p) => p.tokens, cell: (p) => compact(p.tokens) },
    {
      id: 'share', title: 'Share of cost', numeric: true, width: 170, value: (p) => p.cost_usd, cell: share, sort: false,
      phone: 'none', hidden: total === 0,
    },
    {
      id: 'cost', title: 'Cost', numeric: true, width: 110, value: (p) => p.cost_usd,
      cell: (p) => <Money value={p.cost_usd} isUnpriced={of.unpriced_requests > 0} />,
    },
  ];
  return <><Table label="Parts" columns={columns} rows={rows} rowKey={(p) => p.part} defaultSort="-cost" />{more}</>;
}

interface GroupsProps { groups: DividedGroup[]; by: { value: string; label: string }; href(group: DividedGroup): string }

export function GroupsTable({ groups, by, href }: GroupsProps): JSX.Element {
  const shares = KINDS.map(({ kind, label }): Column<DividedGroup> => {
    const value = ({ parts, cost_usd: usd }: Division): number =>
      parts.reduce((sum, p) => sum + (p.kind === kind ? Number(p.cost_usd) : 0), 0) / (Number(usd) || 1);
    return {
      id: kind, title: label, numeric: true, width: 108, value, hidden: !groups.some(value),
      cell: (g) => (value(g) ? percent(value(g)) : NONE),
    };
  });
  const columns: Column<DividedGroup>[] = [
    { id: 'name', title: by.label, value: (g) => String(g[by.value] ?? '') || `No ${by.value}` },
    { id: 'team', title: 'Team', width: 110, value: (g) => String(g.team), hidden: by.value !== 'session' },
    ...shares,
    {
      id: 'cost', title: 'Cost', numeric: true, width: 110, value: (g) => g.cost_usd,
      cell: (g) => <Money value={g.cost_usd} isUnpriced={g.unpriced_requests > 0} />,
    },
  ];
  return (
    <Table label="Shares" columns={columns} rows={groups} rowKey={(g) => JSON.stringify([g.team, g[by.value]])} href={href}
      defaultSort="-cost" />
  );
}
