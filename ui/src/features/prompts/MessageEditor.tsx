import up from 'icons/arrow-up.svg';
import plus from 'icons/plus-lg.svg';
import trash from 'icons/trash3.svg';
import { useLayoutEffect, useRef } from 'react';
import { Button, classes, Select } from '../../design';
import { blankMessage, DraftMessage, PLACEHOLDER, RAW } from './draft';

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

function MessageBox({ message, index, onChange, onMoveUp, onRemove }: MessageProps): JSX.Element {
  const area = useRef<HTMLTextAreaElement>(null);
  const name = `message ${index + 1}`;
  useLayoutEffect(() => {
    const { style, parentElement } = area.current as HTMLTextAreaElement;
    // The box keeps its height while the text is measured, or else the page would scroll.
    parentElement?.style.setProperty('min-height', `${parentElement.offsetHeight}px`);
    style.height = 'auto';
    style.height = `${area.current?.scrollHeight}px`;
    parentElement?.style.removeProperty('min-height');
  }, [message.text]);
  return (
    <div className="message-box">
      <div className="row nowrap">
        <Select aria-label={`Role of ${name}`} options={ROLES} value={message.role}
          onChange={(role) => onChange({ role, rest: undefined })} />
        <span className="grow" />
        {index > 0 && <Button variant="ghost" small icon={up} label={`Move ${name} up`} onClick={onMoveUp} />}
        <Button variant="ghost" small icon={trash} label={`Remove ${name}`} onClick={onRemove} />
      </div>
      <textarea ref={area} rows={2} aria-label={`Text of ${name}`} className={classes(message.role === RAW && 'mono')}
        placeholder={HINTS.get(message.role)} spellCheck={false} value={message.text}
        onChange={(event) => onChange({ text: event.target.value })} />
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
