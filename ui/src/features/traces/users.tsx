// The list of end users, and one user in a side panel or on their own page.
import userIcon from 'icons/person.svg';
import trash from 'icons/trash.svg';
import { allOf, identity, mayManage, term, useItems } from '../../api';
import { Button, Empty, Loaded, Menu, Money, Page, SidePanel, Table, TimePicker } from '../../design';
import { count, during, link, Period, useParam, usePeriod } from '../../lib';
import { linkTo } from './badges';
import { SESSION_COLUMNS, USER_COLUMNS } from './columns';
import { Figures } from './details/Figures';
import { eraseUser } from './erase';
import { List, Opened } from './List';
import { costOf, tokensOf } from './record';
import { RequestList } from './requests';
import { Totals } from './types';

interface UserProps { user: string; team: string; period: Period }

const LATEST_SESSIONS = 20;
const LATEST_COLUMNS = SESSION_COLUMNS.filter(({ id }) => ['id', 'start', 'errors', 'traces', 'cost'].includes(id))
  .map((column) => ({ ...column, sort: false as const }));

const filterOf = (user: string, team: string): string => allOf(term('user', user), team && term('team', team));

function UserLinks({ user, team, period }: UserProps): JSX.Element {
  const params = { ...period.params, filter: filterOf(user, team) };
  return (
    <>
      <Button href={link(['sessions'], params)}>View sessions</Button>
      <Button href={link(['traces'], { ...params, show: 'all' })}>View traces</Button>
      {!/[,=]/.test(user) && (
        <Button href={link(['usage'], { ...period.params, by: 'model', only: `user=${user}` })}>View usage</Button>
      )}
    </>
  );
}

function UserMenu({ user, team }: { user: string; team: string }): JSX.Element {
  const within = team || (identity()?.role === 'admin' ? '' : identity()?.team ?? '');
  const erase = { label: 'Erase user', icon: trash, danger: true, run: () => eraseUser(user, within) };
  return <Menu label="User actions" items={[mayManage(within) && erase]} />;
}

function UserPanel({ id, team, period, onClose }: Opened & { period: Period }): JSX.Element {
  const query = { ...during(period), filter: [filterOf(id, team)] };
  const totals = useItems<Totals>({ ...during(period), from: 'users', filter: [term('user', id)], sort: ['-cost'] });
  const sessions = useItems<Totals>({ ...query, from: 'sessions', limit: LATEST_SESSIONS });
  return (
    <SidePanel title={id} actions={<UserMenu user={id} team={team} />} onClose={onClose}>
      <Loaded of={totals}>
        {({ items }) => items.map((user) => (
          <Figures key={user.team} items={[
            ['Team', linkTo('teams', user.team)],
            ['Traces', count(user.traces)],
            ['Errors', count(user.errors)],
            ['Tokens', count(tokensOf(user))],
            ['Cost', <Money key="cost" value={costOf(user)} />],
          ]} />
        ))}
      </Loaded>
      <div className="row">
        <Button href={link(['users', id], { ...period.params, of: team })}>View requests</Button>
        <UserLinks user={id} team={team} period={period} />
      </div>
      <h3>Latest sessions</h3>
      <Loaded of={sessions}>
        {({ items }) => (
          <Table label="Latest sessions" columns={LATEST_COLUMNS} rows={items} rowKey={(row) => `${row.team}/${row.id}`}
            href={(row) => link(['sessions', row.id], { team: row.team })}
            empty={<Empty title="No sessions in this period" />} />
        )}
      </Loaded>
    </SidePanel>
  );
}

export function UserPage({ name }: { name: string }): JSX.Element {
  const [period, team] = [usePeriod('30d'), useParam('of')];
  const actions = (
    <>
      <UserLinks user={name} team={team} period={period} />
      <TimePicker period={period} />
      <UserMenu user={name} team={team} />
    </>
  );
  return (
    <Page fill title={name} parent={{ title: 'Users', href: link(['users']) }} actions={actions}>
      <RequestList filter={filterOf(name, team)} period={period} />
    </Page>
  );
}

export function Users(): JSX.Element {
  const period = usePeriod();
  const empty = (
    <Empty icon={userIcon} title="No users in this period">
      Send the header <code>x-quorate-user</code> with requests, bind a key to a user, or
      set <code>user.id</code> on spans.
    </Empty>
  );
  return (
    <Page fill title="Users" actions={<TimePicker period={period} />}
      description="A user of several teams is counted once in each. The overview and usage add them up.">
      <List label="Users" source="users" period={period} columns={USER_COLUMNS} defaultSort="-cost" empty={empty}
        placeholder="Filter, such as user=ada* team=search cost>1"
        panel={(opened) => <UserPanel {...opened} period={period} />} />
    </Page>
  );
}
