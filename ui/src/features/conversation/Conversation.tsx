// Messages as a chat. A long one shows its start and its end, and the rest on request.
import systemIcon from 'icons/gear.svg';
import userIcon from 'icons/person.svg';
import assistantIcon from 'icons/stars.svg';
import toolIcon from 'icons/wrench.svg';
import { memo, useMemo, useState } from 'react';
import { Button, CopyButton, Icon } from '../../design';
import { plural } from '../../lib';
import { Fold } from './Fold';
import { Parts } from './Parts';
import { pairResults, textOf } from './read/exchange';
import { Message } from './read/model';

const LAST_AT_FIRST = 8;
const MORE_AT_ONCE = 25;
const LONG_INSTRUCTIONS = 600;
const ICONS = new Map([['user', userIcon], ['assistant', assistantIcon], ['tool', toolIcon]]);

const MessageView = memo(({ message }: { message: Message }) => {
  const { role, name, parts } = message;
  const title = role.slice(0, 1).toUpperCase() + role.slice(1, 40);
  const text = textOf(message);
  const body = parts.length === 0 ? <span className="muted">Empty</span> : <Parts parts={parts} />;
  const isFolded = ['system', 'developer'].includes(role) && text.length > LONG_INSTRUCTIONS;
  return (
    <article className="message" data-role={ICONS.has(role) ? role : 'system'} aria-label={`${title} message`}>
      <span className="message-avatar"><Icon icon={ICONS.get(role) ?? systemIcon} /></span>
      <div className="message-header">
        <strong>{title}</strong>
        <span className="muted truncate grow">{name?.slice(0, 200)}</span>
        {text !== '' && <CopyButton text={text} label="Copy message" />}
      </div>
      {isFolded ? <Fold className="instructions" summary={`${text.slice(0, 160)}…`}>{body}</Fold> : body}
    </article>
  );
});

export function Conversation({ messages }: { messages: Message[] }): JSX.Element {
  const all = useMemo(() => pairResults(messages), [messages]);
  const [last, setLast] = useState(LAST_AT_FIRST);
  const hidden = all.length > last + 3 ? all.length - last - 1 : 0;
  const view = (from: number, to?: number): JSX.Element[] =>
    all.slice(from, to).map((message, i) => <MessageView key={from + i} message={message} />);
  return (
    <div className="conversation">
      {view(0, 1)}
      {hidden > 0 && (
        <Button small className="conversation-gap" onClick={() => setLast(last + MORE_AT_ONCE)}>
          Show earlier ({plural(hidden, 'message')})
        </Button>
      )}
      {view(1 + hidden)}
    </div>
  );
}
