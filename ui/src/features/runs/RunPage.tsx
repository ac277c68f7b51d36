import below from 'icons/arrow-return-right.svg';
import runIcon from 'icons/terminal.svg';
import { allOf, apiPath, Groups, Query, term, useGroups, useList } from '../../api';
import {
  Button, Caveats, Column, Empty, Icon, Loaded, Money, Notice, Page, Stat, Stats, Table, Time,
} from '../../design';
import { count, duration, iso, link, money, plural } from '../../lib';
import { Allowance, Errors, mayRevoke, revoke, Status, statusOf } from './parts';
import { Branch, buildTree, ChildKey, MEASURES, spendOf, toDollars } from './tree';

const MOST_BRANCHES = 20_000;
const POLLING = { every: 2000 };
const MINUTE = 60_000;

function Name({ branch: { name, depth } }: { branch: Branch }): JSX.Element {
  return (
    <span style={{ paddingLeft: `calc(${Math.max(0, depth - 1)} * var(--space-5))` }}>
      {depth > 0 && <Icon icon={below} className="muted run-indent" />}{name}
    </span>
  );
}

// A path has only IDs and names of letters, digits, `.`, `_` and `-`, and all IDs have the same length.
const linkToRequests = ({ path, first }: Branch, filter?: string): string =>
  link(['requests'], { filter: allOf(`child_path=${path}*`, filter), since: iso(Math.floor(first) - MINUTE) });

const TREE: Column<Branch>[] = [
  { id: 'name', title: 'Key', value: (b) => b.name, cell: (b) => <Name branch={b} /> },
  { id: 'path', title: 'Path', hidden: true, value: (b) => b.path },
  { id: 'status', title: 'Status', width: 100, value: (b) => statusOf(b.key), cell: (b) => <Status of={b.key} /> },
  {
    id: 'spend', title: 'Spent by branch', numeric: true, width: 140,
    value: spendOf, cell: (b) => <Money value={spendOf(b)} />,
  },
  {
    id: 'own', title: 'Spent itself', numeric: true,
    value: (b) => toDollars(b.own), cell: (b) => <Money value={toDollars(b.own)} />,
  },
  {
    id: 'amount', title: 'Budget', numeric: true, width: 170,
    value: (b) => b.key?.amount ?? b.budget,
    cell: (b) => <Allowance name={b.name} spent={spendOf(b)} amount={b.key?.amount ?? b.budget} />,
  },
  {
    id: 'requests', title: 'Requests', numeric: true, width: 96,
    value: (b) => b.requests, cell: (b) => count(b.requests),
  },
  {
    id: 'errors', title: 'Errors', numeric: true, width: 80,
    value: (b) => b.errors, cell: (b) => <Errors failed={b.errors} href={linkToRequests(b, 'error=true')} />,
  },
  {
    id: 'last', title: 'Last request', width: 140,
    value: (b) => (b.last ? iso(b.last) : ''), cell: (b) => (b.last ? <Time at={b.last} style="relative" /> : ''),
  },
  {
    id: 'actions', title: 'Actions', width: 90,
    cell: ({ key, name }) => mayRevoke(key) && (
      <Button small label={`Revoke ${name}`} onClick={() => revoke(key)}>Revoke</Button>
    ),
  },
];
// Sorting would tear the tree apart.
const COLUMNS = TREE.map((column): Column<Branch> => ({ ...column, sort: false }));

const requestsOf = (branch: Branch): string | undefined => (branch.requests === 0 ? undefined : linkToRequests(branch));

function Summary({ top, size }: { top: Branch; size: number }): JSX.Element {
  const { key, requests, errors, first, end } = top;
  const budget = key?.amount ?? top.budget;
  return (
    <Stats>
      <Stat label="Spent" value={<Money value={spendOf(top)} />} note={budget && `of ${money(budget)}`} />
      {key && (
        <Stat label="Left" value={<Money value={key.remaining} />}
          note={Number(key.reserved) > 0 && `${money(key.reserved)} set aside or held by nodes`} />
      )}
      <Stat label="Keys" value={count(size)} />
      <Stat label="Requests" value={count(requests)} note={plural(errors, 'error')} href={requestsOf(top)} />
      <Stat label="Duration" value={duration(end > 0 ? (end - first) * 1000 : undefined)}
        note={<>Started <Time at={first} /></>} />
    </Stats>
  );
}

function Origin({ of: { root, team, user, status, expires_at: expiry } }: { of: ChildKey }): JSX.Element {
  return (
    <>
      Created with the key {root}{team && ` of the team ${team}`}{user && ` for ${user}`}.
      {status === 'active' && <> It expires <Time at={expiry} style="relative" />.</>}
    </>
  );
}

export function RunPage({ name: id }: { name: string }): JSX.Element {
  const live = useList<ChildKey>(apiPath(['child-keys'], { under: id, limit: 1000 }), POLLING);
  const query: Query = { from: 'requests', filter: [term('child_root', id)], group: ['child_path'], limit: MOST_BRANCHES };
  const recorded = useGroups({ ...query, measures: MEASURES }, POLLING);
  const branches = buildTree(id, live.data ?? [], recorded.data?.groups ?? []);
  const [top] = branches;
  const owner = top?.key && <Origin of={top.key} />;
  return (
    <Page title={top?.name ?? id} parent={{ title: 'Runs', href: link(['runs']) }} fill description={owner}
      status={top && live.data && <Status of={top.key} />}>
      <Caveats of={live} />
      <Loaded<Groups> of={!live.data && !live.error ? {} : recorded}>{({ total = 0 }) => (top ? (
        <>
          {total > MOST_BRANCHES && (
            <Notice tone="warn">The figures cover only {count(MOST_BRANCHES)} of {count(total)} keys.</Notice>
          )}
          <Summary top={top} size={branches.length} />
          <Table label="Child keys" main fill columns={COLUMNS} rows={branches} rowKey={(b) => b.id}
            href={requestsOf} />
        </>
      ) : (
        <Empty icon={runIcon} title="This run was not found">It is not active, and has no stored requests.</Empty>
      ))}</Loaded>
    </Page>
  );
}
