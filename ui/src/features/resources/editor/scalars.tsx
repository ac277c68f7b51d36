// Controls for fields with a single value.
import { useContext } from 'react';
import { Button, Checkbox, Field, Input, Select, TextArea } from '../../../design';
import { currentZone, fromLocalInput, iso, toLocalInput } from '../../../lib';
import { ControlProps, described, FormContext, useProblem, useTyped } from './context';
import { isSealed } from './draft';
import { withoutCommands } from './help';
import { readScalar } from './numbers';
import { ModelPicker } from './ModelPicker';
import { BudgetPicker, ModelInput, OpenSelect, PromptInput, ResourcePicker, Suggesting } from './pickers';
import { isSpec, Value } from './values';
import { wordingAt } from './wording';

const SLACK_URL = /^\s*https:\/\/hooks\.slack(-gov)?\.com\/services\//;
const WIDE_HINT = 150;
const LONG_TEXTS = ['ca', 'content', 'question', 'answer', 'description', 'issuer', 'prices', 'profiles'];
const MODEL_NAMES = ['model', 'same_as', 'embeddings', 'verify'];
const EXAMPLES: Record<string, string> = { duration: '30s, 5m or 24h', size: '32MiB', url: 'https://' };
const EACH = ['user', 'team', 'key', 'session'];

const zones = (): string[] =>
  (Intl as { supportedValuesOf?(key: string): string[] }).supportedValuesOf?.('timeZone') ?? [];

const isLong = ({ field, value }: ControlProps): boolean =>
  field.type === 'text' && (LONG_TEXTS.includes(field.name) || String(value).includes('\n'));

function TimeInput({ value, onChange }: { value: string; onChange(text: string): void }): JSX.Element {
  const ms = Date.parse(value);
  if (value !== '' && Number.isNaN(ms)) return <Input value={value} onChange={onChange} />;
  return (
    <Input type="datetime-local" max="9999-12-31T23:59" value={value && toLocalInput(ms, currentZone())}
      onChange={(text) => onChange(text && iso(fromLocalInput(text, currentZone())))} />
  );
}

function ScalarInput(props: ControlProps): JSX.Element {
  const { field, place, value, siblings } = props;
  const vendor = useContext(FormContext).vendors.find(({ name }) => name === siblings.vendor);
  const supplied: Record<string, string | undefined> = {
    base_url: vendor?.base_url ?? vendor?.url_form, dialect: vendor?.dialect,
    status: place === 'budget.status' && siblings.prepaid ? '402' : undefined,
    format: place === 'webhook.format' && SLACK_URL.test(String(siblings.url)) ? 'slack' : undefined,
  };
  const otherwise = supplied[field.name] ?? field.default;
  const [shown, setShown] = useTyped(props, () => String(value ?? ''),
    (typed) => (typed === '' ? undefined : readScalar(field, typed, place, siblings)));
  const text = { value: shown, onChange: setShown };
  const unset = otherwise ? `Default (${otherwise})` : field.required ? 'Choose…' : 'Not set';
  const { options: labels, other } = wordingAt(place);
  if (labels) {
    // The default needs no entry of its own, because it is among the labelled values.
    const known = Object.keys(labels).filter((word) => field.values?.includes(word) ?? true);
    const options = [...otherwise || (field.required && shown) ? [] : [{ value: '', label: unset }],
      ...[...new Set([...known, ...other ? [] : field.values ?? []])].map((word) => ({ value: word, label: labels[word] ?? word }))];
    const chosen = { value: shown || (otherwise ?? ''), onChange: setShown, options };
    return other ? <OpenSelect {...chosen} example={other} /> : <Select {...chosen} />;
  }
  if (field.values) return <Select {...text} options={[{ value: '', label: unset }, ...field.values]} />;
  if (place === 'alert.budget') return <BudgetPicker {...text} />;
  if (field.kind) return <ResourcePicker {...text} kind={field.kind} placeholder={unset} />;
  if (field.type === 'time') return <TimeInput {...text} />;
  if (isLong(props)) return <TextArea {...text} rows={3} />;
  const input = { ...text, placeholder: otherwise ?? EXAMPLES[field.type] };
  if (field.type === 'date') return <Input {...input} type="date" />;
  if (place === 'evaluator.prompt') return <PromptInput {...input} />;
  if (MODEL_NAMES.includes(field.name)) {
    return <ModelInput {...input} provider={place.startsWith('route.') ? String(siblings.provider ?? '') : ''} />;
  }
  const options = field.type === 'zone' ? zones() : field.name === 'each' && EACH;
  return options ? <Suggesting {...input} options={options} /> : <Input {...input} />;
}

export function ScalarControl(props: ControlProps): JSX.Element {
  const { field, label, path } = props;
  const text = `${field.description ?? ''}${field.type === 'time' ? ` In ${currentZone()}.` : ''}`;
  // The items of a list repeat their fields, so they show only the first sentence.
  const brief = /\.\d+\./.test(path) ? text.replace(/\. .*/, '.') : text;
  const isWide = isLong(props) || field.type === 'url' || brief.length > WIDE_HINT;
  return (
    <Field label={label} hint={brief && <span title={brief === text ? undefined : withoutCommands(text)}>{described(brief)}</span>}
      error={useProblem(path).text} className={isWide ? 'whole-row' : undefined}>
      <ScalarInput {...props} />
    </Field>
  );
}

const UNQUALIFIED = 'Choose a model from the list, or type provider/model.';

export function TargetControl(props: ControlProps): JSX.Element {
  const [text, setText] = useTyped(props, () => String(props.value ?? ''), (typed) => typed.trim() || undefined);
  const error = useProblem(props.path).text;
  return (
    <Field label={props.label} className="target" error={error && (text.includes('/') ? error : UNQUALIFIED)}>
      <ModelPicker value={text} onChange={setText} />
    </Field>
  );
}

const TRISTATE = [{ value: '', label: 'Not set' }, { value: 'true', label: 'Yes' }, { value: 'false', label: 'No' }];

// A field without a default has a third state.
export function BooleanControl({ field, label, path, value, onChange }: ControlProps): JSX.Element {
  const error = useProblem(path).text;
  if (field.default === undefined || (value !== undefined && typeof value !== 'boolean')) {
    return (
      <Field label={label} hint={described(field.description)} error={error}>
        <Select options={TRISTATE} value={String(value ?? '')}
          onChange={(text) => onChange(text === '' ? undefined : text === 'true')} />
      </Field>
    );
  }
  const otherwise = field.default === 'true';
  return (
    <div className="field flag whole-row">
      <Checkbox checked={value ?? otherwise} onChange={(on) => onChange(on === otherwise ? undefined : on)}>
        {label}
      </Checkbox>
      {error && <p className="text-bad small" role="alert">{error}</p>}
      <p className="muted small">{described(field.description)}</p>
    </div>
  );
}

const SOURCES: Record<string, string> = { value: 'Value', env: 'Environment variable', file: 'File', vault: 'Vault' };

// `stored` stands for the secret that the server has. It applies for as long as nothing is typed.
interface TypedSecret { source: string; text: string; stored?: Value }

function showSecret(value: Value | undefined): TypedSecret {
  const [source, text] = (isSpec(value) ? Object.entries(value)[0] : undefined) ?? ['value', value];
  return isSealed(text) ? { source, text: '', stored: value } : { source, text: String(text ?? '') };
}

export function SecretControl(props: ControlProps): JSX.Element {
  const { field, label, path, value } = props;
  const [typed, setTyped] = useTyped(props, () => showSecret(value),
    ({ source, text, stored }) => (text === '' ? stored : { [source]: text }));
  const sources = field.expects?.startsWith('{value') ? [] : field.fields ?? [];
  const isValue = typed.source === 'value';
  const placeholder = typed.stored ? 'Stored. Leave empty to keep it.'
    : sources.find(({ name }) => !isValue && name === typed.source)?.expects;
  return (
    <Field label={label} hint={described(field.description)} error={useProblem(path).text} className="whole-row">
      <div className="row">
        <Input className="grow secret-input" type={isValue ? 'password' : 'text'} autoComplete="new-password"
          value={typed.text} placeholder={placeholder} onChange={(text) => setTyped({ ...typed, text })}
          onPaste={(event) => {
            // An input would remove the line breaks of a credentials file.
            const text = event.clipboardData.getData('text').trim();
            if (!text.includes('\n')) return;
            event.preventDefault();
            setTyped({ ...typed, text });
          }} />
        {sources.length > 1 && (
          <Select id={undefined} aria-label={`Source of ${label}`} aria-invalid={undefined} value={typed.source}
            options={sources.map(({ name }) => ({ value: name, label: SOURCES[name] ?? name }))}
            onChange={(source) => setTyped({ ...typed, source, text: '' })} />
        )}
        {typed.stored && !field.required && field.name !== '' && (
          <Button label={`Remove ${label}`} onClick={() => setTyped({ source: 'value', text: '' })}>Remove</Button>
        )}
      </div>
    </Field>
  );
}
