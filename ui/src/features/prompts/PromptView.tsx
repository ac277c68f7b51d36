// A version of a prompt, to read.
import { Code, Facts } from '../../design';
import { asText } from '../../lib';
import { placeholderOf, PromptMessage, PromptText } from './model';
import { VARIABLE } from './template';

function Template({ text }: { text: string }): JSX.Element {
  // The pattern has one group, so every second piece is the name of a variable.
  const pieces = text.split(VARIABLE).map((piece, i) => (i % 2 ? <mark key={i}>{`{{${piece}}}`}</mark> : piece));
  return <p className="template">{pieces}</p>;
}

export function Messages({ messages = [] }: { messages?: PromptMessage[] }): JSX.Element {
  return (
    <div className="stack tight">
      {messages.map(({ role, ...message }, i) => (
        <div key={i} className="message-box is-stored">
          <span className="message-role">{role ?? 'placeholder'}</span>
          <Template text={placeholderOf(message) ? `{{${placeholderOf(message)}}}`
            : asText('tool_calls' in message ? message : message.content)} />
        </div>
      ))}
    </div>
  );
}

export function PromptView({ text }: { text: PromptText }): JSX.Element {
  const params = Object.entries(text.params ?? {});
  const shown = (name: string, value: unknown) =>
    (typeof value === 'object' ? <Code label={name} text={asText(value)} /> : asText(value));
  return (
    <>
      <Messages messages={text.messages} />
      <Facts items={[
        ['Model', text.model ?? 'Set by the request'],
        ...params.map(([name, value]): [string, JSX.Element | string] => [name, shown(name, value)]),
        text.config !== undefined && ['Config', shown('config', text.config)],
      ]} />
    </>
  );
}
