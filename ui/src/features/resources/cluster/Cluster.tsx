// The cluster at work, as the node that serves the dashboard sees it.
import { Query, useApi, useGroups, useList } from '../../../api';
import { Card, Caveats, Column, Empty, Facts, Loaded, Money, Notice, Page, Stat, Stats, Table } from '../../../design';
import { count, NONE, plural } from '../../../lib';
import { useHealth } from '../gateway/health';
import { Region } from './Region';
import { Leases, Node, nodesOf, providersOf, RECENT, responds, Status } from './regions';

const TRAFFIC: Query = {
  from: 'requests', since: RECENT, group: ['node'], measures: ['count', 'sum(error)', 'sum(cost)', 'sum(unpriced)'],
};
const ATTEMPTS: Query = { from: 'attempts', since: RECENT, group: ['node', 'provider', 'error'], limit: 10_000 };

const DETAILS: Column<Node>[] = [
  { id: 'name', title: 'Node', width: 180, value: (n) => n.name },
  { id: 'gateway', title: 'Gateway URL', value: (n) => n.gateway },
  { id: 'version', title: 'Version', width: 110, value: (n) => n.version },
  {
    id: 'behind', title: 'Lag', numeric: true, value: (n) => n.lag,
    cell: (n) => (n.lag === undefined ? NONE : plural(n.lag, 'entry', 'entries')),
  },
];

function Regions({ cluster }: { cluster: Status }): JSX.Element {
  // The node's own copy is there at once, also without a quorum.
  const leases = useList<Leases>('status/presumed?open=true&stale=true');
  const traffic = useGroups(TRAFFIC);
  const attempts = useGroups(ATTEMPTS);
  const health = useHealth();
  const nodes = nodesOf(cluster, leases.data, traffic.data?.groups);
  const presumed = nodes.reduce((sum, node) => sum + (node.presumed ?? 0), 0);
  if (nodes.length === 0) return <Empty title="This node has not discovered any members yet" />;
  return (
    <>
      <Caveats of={[leases, attempts, health].find(({ error }) => error) ?? traffic} />
      {presumed > 0 && (
        <Notice tone="warn">
          <Money value={presumed} /> is presumed spent by nodes that stopped reporting. What they did not spend is freed when they
          return. If one is lost for good, run <code>quoratectl cluster settle NODE</code>.
        </Notice>
      )}
      {[...new Set(nodes.map(({ region = '' }) => region))].sort().map((name) => {
        const own = nodes.filter(({ region = '' }) => region === name);
        const providers = attempts.data && providersOf(cluster, name, own, attempts.data.groups, health.data ?? []);
        return <Region key={name} cluster={cluster} region={name} nodes={own} providers={providers} />;
      })}
      <p className="muted small" aria-busy={[leases, traffic, attempts].some(({ data, error }) => !data && !error)}>
        Held is what a node has leased from hard budgets and not yet spent. Held and Presumed add up all budgets in dollars.
      </p>
    </>
  );
}

function Overview({ cluster }: { cluster: Status }): JSX.Element {
  const { members, failure_tolerance: tolerance, feature_level_hold: hold } = cluster;
  const connected = members.filter(responds).length;
  const records = cluster.data?.records;
  return (
    <>
      {!cluster.leader && (
        <Notice tone="bad">{cluster.node} has no contact with a leader. Amounts and circuit breakers are as it last knew them.</Notice>
      )}
      {cluster.failed_links?.map(({ node, peer }) => (
        <Notice key={`${node} ${peer}`} tone="warn">
          The link between {node} and {peer} has failed, although both run. Check the network and the peer port in both directions.
        </Notice>
      ))}
      {cluster.warnings.map((warning) => <Notice key={warning} tone="warn">{warning}</Notice>)}
      <Stats>
        <Stat label="Leader" value={cluster.leader || 'none'} tone={cluster.leader ? undefined : 'bad'} />
        <Stat label="Servers connected" value={`${connected} of ${members.length}`}
          tone={connected < members.length ? 'bad' : undefined} />
        <Stat label="Failure tolerance" value={count(cluster.leader ? Math.max(0, tolerance) : 0)}
          note="Voters that can fail without losing quorum" />
        <Stat label="Upgrade" value={hold || cluster.feature_level < cluster.feature_level_known ? 'In progress' : 'Complete'}
          note={hold ? 'Held, so that a rollback is possible' : undefined} />
      </Stats>
      <Regions cluster={cluster} />
      <Card flush title="Addresses and versions">
        <Table label="Members" columns={DETAILS} rows={nodesOf(cluster)} rowKey={(n) => n.name} defaultSort="name" />
      </Card>
      <Card title="Replication">
        <Facts items={[
          ['Raft term', count(cluster.term)],
          ['Commit index', count(cluster.commit_index)],
          records && ['Records', count(records.rows)],
          records && ['Under-replicated records', count(records.under_replicated)],
          records && ['Lost records', count(records.lost)],
        ]} />
      </Card>
    </>
  );
}

export function Cluster(): JSX.Element {
  const status = useApi<Status>('cluster', { every: 2000 });
  return (
    <Page title="Cluster" description={status.data && `Reported by node ${status.data.node}. Traffic is that of the last five minutes.`}>
      <Loaded of={status}>{(cluster) => <Overview cluster={cluster} />}</Loaded>
    </Page>
  );
}
