// What a queue's item refers to: a trace, a span or request, or the traces of a session.
import { Items, Query, Remote, term } from '../../../api';
import { Button, Card, Empty, Loaded, Notice, Time } from '../../../design';
import { link } from '../../../lib';
import { Exchange } from '../../conversation';
import { Subject } from '../scores/config';
import { QueueItem } from './model';

const TURNS_MAX = 30;

export interface Reviewed {
  id: string;
  at: string;
  trace?: string;
  name?: string;
  model?: string;
  input?: unknown;
  output?: unknown;
  metadata?: unknown;
}

export function contentQuery(team: string, { object_type: type, object_id: id }: QueueItem): Query {
  return {
    from: type === 'OBSERVATION' ? 'records' : 'traces',
    filter: [term('team', team), term(type === 'SESSION' ? 'session' : 'id', id)],
    sort: ['start'],
    with: ['content'],
    limit: type === 'SESSION' ? TURNS_MAX : 1,
  };
}

/** A span's score needs its trace, so it has no subject until the span has been found. */
export function subjectOf(team: string, item: QueueItem, found?: Reviewed): Subject | undefined {
  if (item.object_type === 'SESSION') return { team, session: item.object_id };
  if (item.object_type === 'TRACE') return { team, trace: item.object_id };
  return found && { team, trace: found.trace || found.id, span: found.id };
}

export function ItemContent(
  props: { item: QueueItem; subject?: Subject; content: Remote<Items<Reviewed>> },
): JSX.Element {
  const { item, subject, content } = props;
  const first = content.data?.items[0];
  const kind = { TRACE: 'trace', OBSERVATION: 'span', SESSION: 'session' }[item.object_type];
  const path = subject?.session ? ['sessions', subject.session] : ['traces', subject?.trace ?? ''];
  const open = first && (
    <Button small href={link(path, { team: subject?.team, span: subject?.span })}>Open {kind}</Button>
  );
  return (
    <Card title={subject?.session ?? (first?.name || first?.model || item.object_id)} actions={open}
      description={first && <Time at={first.at} style="second" />}>
      <Loaded of={content}>
        {({ items, next }) => (
          <>
            {items.map((turn) => (
              <Exchange key={turn.id} input={turn.input} output={turn.output} metadata={turn.metadata}
                team={subject?.team} />
            ))}
            {!first && (
              <Empty title={`This ${kind} was not found`}>It may have expired, or not have arrived yet.</Empty>
            )}
            {first && items.every(({ input, output }) => !input && !output) && (
              <Empty title="No content is available">
                The team may not record content, or your role may not see it.
              </Empty>
            )}
            {next && subject?.session && (
              <Notice>These are the first {TURNS_MAX} traces. Open the session for the rest.</Notice>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
