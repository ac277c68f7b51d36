import up from 'icons/arrow-up.svg';
import plus from 'icons/plus-lg.svg';
import trash from 'icons/trash3.svg';
import { useLayoutEffect, useMemo, useRef, useState } from 'react';
import { Button, classes, Select } from '../../design';
import { Conversation, Message, toMessages } from '../conversation';
import { blankMessage, DraftMessage, fromDraftMessage, PLACEHOLDER, RAW } from './draft';

const ROLES = ['system', 'user', 'assistant', PLACEHOLDER, RAW];
const HINTS = new Map([
  ['system', 'Instructions for the model'],
  ['user', 'A message. Write {{name}} for a variable.'],
  [PLACEHOLDER, 'The name of a variable that holds a list of messages'],
  [RAW, '{"role": "tool", "tool_call_id": "…", "content": "…"}'],
]);

interface MessageProps {
  message: DraftMessage;
  index: number;
  onChange(change: Partial<DraftMessage>): void;
  onMoveUp(): void;
  onRemove(): void;
}

/** A message with images or tool calls, as it reads in a conversation. Unfinished JSON has no such form. */
function formatted(message: DraftMessage): Message[] | undefined {
  try {
    return message.role === RAW ? toMessages({ messages: [fromDraftMessage(message, 0)] }, 'input') : undefined;
  } catch {
    return undefined;
  }
}

function MessageText({ message, index, onChange }: Pick<MessageProps, 'message' | 'index' | 'onChange'>): JSX.Element {
  const area = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => {
    const { style, parentElement } = area.current as HTMLTextAreaElement;
    // The box keeps its height while the text is measured, or else the page would scroll.
    parentElement?.style.setProperty('min-height', `${parentElement.offsetHeight}px`);
    style.height = 'auto';
    style.height = `${area.current?.scrollHeight}px`;
    parentElement?.style.removeProperty('min-height');
  }, [message.text]);
  return (
    <textarea ref={area} rows={2} aria-label={`Text of message ${index + 1}`} spellCheck={false}
      className={classes(message.role === RAW && 'mono')} placeholder={HINTS.get(message.role)} value={message.text}
      onChange={(event) => onChange({ text: event.target.value })} />
  );
}

function MessageBox({ message, index, onChange, onMoveUp, onRemove }: MessageProps): JSX.Element {
  const name = `message ${index + 1}`;
  const shown = useMemo(() => formatted(message), [message]);
  const [isEditing, setEditing] = useState(!shown);
  return (
    <div className="message-box">
      <div className="row nowrap">
        <Select aria-label={`Role of ${name}`} options={ROLES} value={message.role}
          onChange={(role) => { setEditing(true); onChange({ role, rest: undefined }); }} />
        <span className="grow" />
        {shown && (
          <Button variant="ghost" small onClick={() => setEditing(!isEditing)}>
            {isEditing ? 'Preview' : 'Edit JSON'}
          </Button>
        )}
        {index > 0 && <Button variant="ghost" small icon={up} label={`Move ${name} up`} onClick={onMoveUp} />}
        <Button variant="ghost" small icon={trash} label={`Remove ${name}`} onClick={onRemove} />
      </div>
      {shown && !isEditing
        ? <Conversation messages={shown} />
        : <MessageText message={message} index={index} onChange={onChange} />}
    </div>
  );
}

export interface MessageEditorProps { messages: DraftMessage[]; onChange(messages: DraftMessage[]): void }

export function MessageEditor({ messages, onChange }: MessageEditorProps): JSX.Element {
  const splice = (at: number, count: number, ...added: DraftMessage[]): void =>
    onChange([...messages.slice(0, at), ...added, ...messages.slice(at + count)]);
  const nextRole = messages[messages.length - 1]?.role === 'user' ? 'assistant' : 'user';
  return (
    <div className="stack tight">
      {messages.map((message, i) => (
        <MessageBox key={message.id} message={message} index={i} onRemove={() => splice(i, 1)}
          onChange={(change) => splice(i, 1, { ...message, ...change })}
          onMoveUp={() => splice(i - 1, 2, message, ...messages.slice(i - 1, i))} />
      ))}
      <div className="row">
        <Button small icon={plus} onClick={() => onChange([...messages, blankMessage(nextRole)])}>Add message</Button>
      </div>
    </div>
  );
}
