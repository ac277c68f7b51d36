// Controls for lists of plain values, maps and free-form JSON.
import addIcon from 'icons/plus-lg.svg';
import removeIcon from 'icons/x-lg.svg';
import { ReactNode } from 'react';
import { messageOf } from '../../../api';
import { Button, Checkbox, classes, Field, Input, TextArea } from '../../../design';
import { ControlProps, described, useProblem, useTyped } from './context';
import { ModelsPicker } from './ModelPicker';
import { readScalar } from './numbers';
import { mayChoose } from './relevance';
import { isSpec, numberOrText, parseYaml, Spec, toYaml, Value } from './values';
import { wordingAt } from './wording';

export interface GroupProps {
  label: string;
  hint?: string;
  error?: string;
  action?: ReactNode;
  boxed?: boolean;
  children?: ReactNode;
}

export function Group({ label, hint, error, action, boxed, children }: GroupProps): JSX.Element {
  return (
    <div role="group" aria-label={label} className={classes('field-group whole-row', boxed && 'boxed')}>
      <div className="row nowrap">
        <div className="grow">
          <span className="field-group-label">{label}</span>
          {hint && <p className="muted small">{described(hint)}</p>}
        </div>
        {action}
      </div>
      {error && <p className="text-bad small" role="alert">{error}</p>}
      {children}
    </div>
  );
}

const listOf = (value: Value | undefined): Value[] => (Array.isArray(value) ? value : []);
export const unlessEmpty = (items: Value[]): Value[] | undefined => (items.length > 0 ? items : undefined);

const MOST_IN_ROW = 12;

export function ChoicesControl(props: ControlProps & { words: string[] }): JSX.Element {
  const { field, label, path, place, value, words, onChange } = props;
  // The schema states a list's default only in its description. Shown unticked, it would be lost by ticking another.
  const usual = words.filter((word) => field.description?.endsWith(`The default is ${word}.`));
  const chosen = value === undefined ? usual : listOf(value).map(String);
  const toggle = (word: string, on: boolean): void =>
    onChange(unlessEmpty(on ? [...chosen, word] : chosen.filter((other) => other !== word)));
  const labels = wordingAt(place).options ?? {};
  const offered = [...Object.keys(labels), ...words].filter((word) => words.includes(word) && mayChoose(place, word));
  return (
    <Group label={label} hint={field.description} error={useProblem(path).text}>
      <div className={offered.length > MOST_IN_ROW ? 'choices columns' : 'row choices'}>
        {[...new Set([...offered, ...chosen])].map((word) => (
          <Checkbox key={word} checked={chosen.includes(word)} onChange={(on) => toggle(word, on)}>{labels[word] ?? word}</Checkbox>
        ))}
      </div>
    </Group>
  );
}

// An error about an item names it.
function useListProblem({ path, value }: ControlProps): string | undefined {
  const { text: error, below: [index] } = useProblem(path);
  const item = listOf(value)[Number(index)];
  return error && (item === undefined ? error : `${String(item)}: ${error}`);
}

// An empty list allows no model, and an absent one allows all.
export function ModelsControl(props: ControlProps): JSX.Element {
  const { field, label, place, value, onChange } = props;
  const all = place === 'key.models' ? 'All that the team may use' : 'All models';
  return (
    <Field label={label} hint={field.description} error={useListProblem(props)} className="whole-row">
      <ModelsPicker value={listOf(value).map(String)} placeholder={value === undefined ? all : 'No models'}
        onChange={(names) => onChange(unlessEmpty(names))} />
    </Field>
  );
}

export function PercentagesControl(props: ControlProps): JSX.Element {
  const { field, label, place, value } = props;
  // Without thresholds, the form of an alert would turn into that for a query.
  const none = place === 'alert.thresholds' ? [] : undefined;
  const [text, setText] = useTyped(props, () => listOf(value).join(', '),
    (typed) => unlessEmpty(typed.split(/[\s,%]+/).filter(Boolean).map(numberOrText)) ?? none);
  return (
    <Field label={label} hint={described(field.description)} error={useListProblem(props)}>
      <Input value={text} placeholder="such as 80" onChange={setText} />
    </Field>
  );
}

export function LinesControl(props: ControlProps): JSX.Element {
  const { field, label, place, value } = props;
  const [text, setText] = useTyped(props, () => listOf(value).join('\n'), (typed) => unlessEmpty(
    typed.split('\n').filter((line) => line.trim() !== '').map((line) => readScalar(field.item ?? field, line, place, {}))));
  return (
    <Field label={label} hint={described(field.description)} className="whole-row" error={useListProblem(props)}>
      <TextArea className="mono" rows={Math.min(10, Math.max(2, text.split('\n').length))} placeholder="One per line"
        value={text} onChange={setText} />
    </Field>
  );
}

type Pair = [name: string, value: string];

export function PairsControl(props: ControlProps): JSX.Element {
  const { field, label, path, value } = props;
  const [pairs, setPairs] = useTyped<Pair[]>(props,
    () => Object.entries(isSpec(value) ? value : {}).map(([name, text]) => [name, String(text)]),
    (typed) => {
      const filled = typed.filter((pair) => pair.join('') !== '');
      return filled.length > 0 ? Object.fromEntries(filled) as Spec : undefined;
    });
  const repeated = pairs.find(([name], i) => name !== '' && pairs.findIndex(([other]) => other === name) < i)?.[0];
  const set = (at: number, pair: Pair): void => setPairs(pairs.map((old, i) => (i === at ? pair : old)));
  const add = (
    <Button small icon={addIcon} label={`Add to ${label}`} onClick={() => setPairs([...pairs, ['', '']])}>Add</Button>
  );
  const error = useProblem(path).text;
  return (
    <Group label={label} hint={field.description} error={repeated ? `${repeated} appears twice.` : error} action={add}>
      {pairs.map(([name, text], i) => (
        <div key={i} className="row nowrap">
          <Input className="grow" aria-label={`Name ${i + 1}`} placeholder="Name" value={name}
            data-unreadable={name === repeated || undefined} onChange={(typed) => set(i, [typed, text])} />
          <Input className="grow" aria-label={`Value ${i + 1}`} placeholder="Value" value={text}
            onChange={(typed) => set(i, [name, typed])} />
          <Button variant="ghost" icon={removeIcon} label={`Remove row ${i + 1}`}
            onClick={() => setPairs(pairs.filter((_, other) => other !== i))} />
        </div>
      ))}
    </Group>
  );
}

function tryYaml(text: string): { value?: Value; error?: string } {
  try {
    return { value: parseYaml(text) };
  } catch (error) {
    return { value: text, error: messageOf(error) };
  }
}

// For free-form fields, and for values whose shape fits no other control.
export function YamlControl(props: ControlProps): JSX.Element {
  const { field, label, path, value } = props;
  const [text, setText] = useTyped(props, () => (value === undefined ? '' : toYaml(value).trimEnd()),
    (typed) => tryYaml(typed).value);
  const { error } = tryYaml(text);
  const problem = useProblem(path);
  return (
    <Field label={label} hint={described(field.description)} error={error ?? problem.text} className="whole-row">
      <TextArea className="mono" rows={Math.min(14, Math.max(3, text.split('\n').length))} placeholder="YAML or JSON"
        data-unreadable={error && true} value={text} onChange={setText} />
    </Field>
  );
}
