// The list of sessions, and one session in a side panel or on its own page.
import sessionIcon from 'icons/chat-left-text.svg';
import traceIcon from 'icons/diagram-3.svg';
import { allOf, term } from '../../api';
import { Button, Card, Empty, Page, SavedViews, SidePanel, TimePicker } from '../../design';
import { iso, link, useParam, usePeriod } from '../../lib';
import { AddToQueue, ScoreButton } from '../evaluation';
import { ErrorsBadge } from './badges';
import { SESSION_COLUMNS } from './columns';
import { List, OpenAsPage, Opened } from './List';
import { One, OneOf, useOne } from './OneOf';
import { SessionChat } from './SessionChat';
import { Totals } from './types';

const useSession = (id: string, team: string): One<Totals> => useOne({ from: 'sessions', with: ['scores'] }, id, team);

function SessionActions({ session }: { session: Totals }): JSX.Element {
  const { id, team } = session;
  const filter = allOf(term('session', id), term('team', team));
  const traces = link(['traces'], { filter, show: 'all', since: iso(Math.floor(session.at_us / 1000)) });
  return (
    <>
      <Button small icon={traceIcon} href={traces}>View traces</Button>
      <ScoreButton team={team} subjects={[{ session: id }]} />
      <AddToQueue team={team} subjects={[{ session: id }]} />
    </>
  );
}

const chat = (session: Totals): JSX.Element => <SessionChat key={`${session.team}/${session.id}`} session={session} />;

function SessionPanel({ id, team, onClose }: Opened): JSX.Element {
  const one = useSession(id, team);
  const actions = one.item && (
    <>
      <SessionActions session={one.item} />
      <OpenAsPage href={link(['sessions', id], { team })} />
    </>
  );
  return (
    <SidePanel title={id} status={one.item && <ErrorsBadge of={one.item} />} actions={actions} onClose={onClose}>
      <OneOf {...one} noun="session">{chat}</OneOf>
    </SidePanel>
  );
}

export function SessionPage({ name }: { name: string }): JSX.Element {
  const one = useSession(name, useParam('team'));
  return (
    <Page title={name} parent={{ title: 'Sessions', href: link(['sessions']) }}
      status={one.item && <ErrorsBadge of={one.item} />} actions={one.item && <SessionActions session={one.item} />}>
      <Card className="reading"><OneOf {...one} noun="session">{chat}</OneOf></Card>
    </Page>
  );
}

export function Sessions(): JSX.Element {
  const period = usePeriod();
  const empty = (
    <Empty icon={sessionIcon} title="No sessions in this period">
      Send the header <code>x-quorate-session</code> with requests, or the attribute <code>session.id</code> with spans.
    </Empty>
  );
  return (
    <Page fill title="Sessions" actions={<><SavedViews table="Sessions" /><TimePicker period={period} /></>}>
      <List label="Sessions" source="sessions" period={period} columns={SESSION_COLUMNS} empty={empty}
        placeholder="Filter, such as user=ada* error=true traces>5" panel={(opened) => <SessionPanel {...opened} />} />
    </Page>
  );
}
