// What all columns share: the key that is charged, the messages and the variables.
import { Card, Field, Input, Notice, Select, TextArea } from '../../design';
import { looseMessages } from '../prompts/draft';
import { MessageEditor } from '../prompts/MessageEditor';
import { Prompt } from '../prompts/model';
import { Key, keyOptions } from '../prompts/pickers';
import { PromptView } from '../prompts/PromptView';
import { hasIncludes } from '../prompts/template';
import { Setup, slotsOf, storedText } from './state';

/** Not a valid name of a key. */
export const BY_SECRET = '(secret)';

/** For self-service, where the login itself is charged. */
export function TeamChoice(props: { teams: string[]; team?: string; onTeam(v: string): void }): JSX.Element {
  if (props.teams.length < 2) return <span className="muted">Charged to your own key</span>;
  return (
    <Field label="Charge to team" className="play-key">
      <Select options={props.teams} value={props.team ?? ''} onChange={props.onTeam} />
    </Field>
  );
}

interface KeyProps { keys: Key[]; name: string; secret: string; onName(v: string): void; onSecret(v: string): void }

export function KeyChoice({ keys, name, secret, onName, onSecret }: KeyProps): JSX.Element {
  const options = [
    { value: '', label: 'Choose a key' },
    ...keyOptions(keys),
    { value: BY_SECRET, label: 'Another key, by its secret' },
  ];
  return (
    <>
      {keys.length > 0 && (
        <Field label="Charge to" className="play-key">
          <Select options={options} value={name} onChange={onName} />
        </Field>
      )}
      {name === BY_SECRET && (
        <Field label="API key" className="play-key">
          <Input type="password" placeholder="qk-…" value={secret} onChange={onSecret} />
        </Field>
      )}
    </>
  );
}

export function Inputs(props: { setup: Setup; prompts: Prompt[]; update(change: Partial<Setup>): void }): JSX.Element {
  const { setup, update } = props;
  const { variables, placeholders } = slotsOf(setup, props.prompts);
  const values = new Map(setup.variables);
  const bind = (name: string) => ({
    value: values.get(name) ?? '',
    onChange: (value: string) => update({ variables: [...new Map(values).set(name, value)] }),
  });
  const usesMessages = setup.columns.some((column) => !column.prompt);
  const references = [...new Set(setup.columns.map((column) => column.prompt))];
  return (
    <div className="stack play-inputs">
      {usesMessages && (
        <Card title="Messages">
          {hasIncludes(looseMessages(setup.messages)) && (
            <Notice tone="warn">
              Other prompts are included only in a saved version. Here the tag is sent as it is.
            </Notice>
          )}
          <MessageEditor messages={setup.messages} onChange={(messages) => update({ messages })} />
        </Card>
      )}
      {variables.length + placeholders.length > 0 && (
        <Card title="Variables">
          {variables.map((name) => <Field key={name} label={name}><TextArea rows={2} {...bind(name)} /></Field>)}
          {placeholders.map((name) => (
            <Field key={name} label={name} hint="A JSON list of messages, which may be empty.">
              <TextArea className="mono" rows={2} placeholder="[]" {...bind(name)} />
            </Field>
          ))}
        </Card>
      )}
      {references.map((reference) => {
        const text = storedText(props.prompts, reference);
        return text && (
          <Card key={reference} title={reference} className="play-stored"><PromptView text={text} /></Card>
        );
      })}
    </div>
  );
}
