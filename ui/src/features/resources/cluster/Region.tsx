// One region: its nodes at work, and the providers as they see them.
import { ReactNode } from 'react';
import { mayOperate, term } from '../../../api';
import { Badge, Card, Column, Money, Table } from '../../../design';
import { count, duration, link, NONE, plural } from '../../../lib';
import { HealthBadge } from '../gateway/health';
import { NodeActions } from './NodeActions';
import { isReachable, Node, ProviderUse, RECENT, regionName, Status } from './regions';

// A node that is cut off may go on serving, so the records that have arrived are only a lower bound.
function traffic(measure: string, title: string, show: (value: number, node: Node) => ReactNode): Column<Node> {
  const value = (node: Node): number => Number(node.traffic?.[measure] ?? 0);
  const cell = (node: Node): ReactNode => {
    if (!node.traffic) return NONE;
    if (isReachable(node)) return show(value(node), node);
    return value(node) > 0 ? <>≥ {show(value(node), node)}</> : 'Unknown';
  };
  return { id: measure, title, numeric: true, width: 100, value, cell };
}

function lastContact(cluster: Status, { name, silentMs }: Node): string {
  if (name === cluster.node) return 'this node';
  return silentMs === undefined ? NONE : `${duration(silentMs * 1000)} ago`;
}

function columns(cluster: Status): Column<Node>[] {
  const mayAct = mayOperate() && cluster.members.length > 1;
  return [
    {
      id: 'name', title: 'Node', value: (n) => n.name,
      cell: (n) => <>{n.name} {n.name === cluster.leader && <Badge state tone="accent">leader</Badge>}</>,
    },
    {
      id: 'state', title: 'Status', width: 130, value: (n) => n.state,
      cell: (n) => <Badge state tone={n.state === 'connected' ? 'good' : 'bad'}>{n.state}</Badge>,
    },
    { id: 'role', title: 'Role', width: 90, value: (n) => n.role },
    traffic('count', 'Requests', (value, { name }) => (
      <a className="counted" href={link(['requests'], { filter: term('node', name), since: RECENT })}>{count(value)}</a>)),
    traffic('sum(error)', 'Errors', count),
    traffic('sum(cost)', 'Cost', (value, n) => <Money value={value} isUnpriced={Number(n.traffic?.['sum(unpriced)']) > 0} />),
    { id: 'held', title: 'Held', numeric: true, value: (n) => n.held, cell: (n) => <Money value={n.held} /> },
    {
      id: 'presumed', title: 'Presumed', numeric: true, value: (n) => n.presumed,
      cell: (n) => <span className={n.presumed ? 'text-bad' : undefined}><Money value={n.presumed} /></span>,
    },
    {
      id: 'heard', title: 'Last contact', numeric: true, width: 120, value: (n) => n.silentMs,
      cell: (n) => lastContact(cluster, n),
    },
    {
      id: 'actions', title: 'Actions', width: 56,
      cell: (n) => mayAct && n.isServer && <NodeActions cluster={cluster} node={n} />,
    },
  ];
}

function Providers({ all, isCutOff }: { all: ProviderUse[]; isCutOff: boolean }): JSX.Element {
  return (
    <ul className="region-providers" aria-label="Providers">
      <li className="muted">Providers{isCutOff ? ': unknown without contact' : all.length === 0 && ': no recent calls'}</li>
      {!isCutOff && all.map(({ name, state, calls, failed }) => (
        <li key={name} className="row">
          <a href={link(['providers', name])}>{name}</a> <HealthBadge state={state} />{' '}
          <span className="muted small">{plural(calls, 'call')}{failed > 0 && `, ${count(failed)} failed`}</span>
        </li>
      ))}
    </ul>
  );
}

interface RegionProps { cluster: Status; region: string; nodes: Node[]; providers?: ProviderUse[] }

export function Region({ cluster, region, nodes, providers }: RegionProps): JSX.Element {
  const reached = nodes.filter(isReachable).length;
  const summary = reached === 0 ? <Badge tone="bad">No contact with {cluster.node}</Badge>
    : <Badge tone={reached < nodes.length ? 'warn' : 'neutral'}>{reached} of {nodes.length} connected</Badge>;
  return (
    <Card flush title={regionName(region)} actions={summary}>
      <Table label={`Nodes of ${regionName(region)}`} columns={columns(cluster)} rows={nodes} rowKey={(n) => n.name}
        defaultSort="name" />
      {providers && <Providers all={providers} isCutOff={reached === 0} />}
    </Card>
  );
}
