// The inputs for a set of scores. A digit chooses a value and moves on to the next score.
import { KeyboardEvent, useId } from 'react';
import { Field, Input, TextArea } from '../../../design';
import { Answer, answersOf, describeValues, ScoreConfig, Verdict } from './config';

/** After the last score comes the button, so that Enter saves. */
function focusNext(group: HTMLElement): void {
  const next = group.nextElementSibling?.closest('.score-field')?.querySelector<HTMLElement>('input, textarea');
  (next ?? group.closest('form')?.querySelector<HTMLElement>('[type=submit]'))?.focus();
}

interface AnswersProps { config: ScoreConfig; answers: Answer[]; value: string; onChange(value: string): void }

function Answers({ config, answers, value, onChange }: AnswersProps): JSX.Element {
  const name = useId();
  const choose = (event: KeyboardEvent<HTMLElement>): void => {
    const answer = answers.find(({ key }) => key === event.key);
    if (!answer || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    onChange(answer.value);
    focusNext(event.currentTarget);
  };
  return (
    <fieldset className="plain-fieldset score-field" onKeyDown={choose}>
      <legend>{config.name}</legend>
      {config.description && <p className="muted small">{config.description}</p>}
      <div className="row answers">
        {answers.map((answer) => (
          <label key={answer.value}>
            <input type="radio" name={name} checked={answer.value === value} aria-keyshortcuts={answer.key}
              onChange={() => onChange(answer.value)} />
            {answer.key && answer.key !== answer.label && <kbd aria-hidden>{answer.key}</kbd>}
            {answer.label}
          </label>
        ))}
      </div>
    </fieldset>
  );
}

export function ScoreFields(
  props: { configs: ScoreConfig[]; verdict: Verdict; onChange(v: Verdict): void },
): JSX.Element {
  const { verdict, onChange } = props;
  const fields = props.configs.map((config) => {
    const bound = {
      value: verdict.values[config.id] ?? '',
      onChange: (value: string) => onChange({ ...verdict, values: { ...verdict.values, [config.id]: value } }),
    };
    const answers = answersOf(config);
    if (answers) return <Answers key={config.id} config={config} answers={answers} {...bound} />;
    const range = { min: config.min_value ?? undefined, max: config.max_value ?? undefined };
    return (
      <Field key={config.id} className="score-field" label={config.name} hint={config.description}>
        {config.data_type === 'TEXT' ? <TextArea rows={2} {...bound} />
          : <Input type="number" step="any" placeholder={describeValues(config)} {...range} {...bound} />}
      </Field>
    );
  });
  return (
    <>
      {fields}
      <Field label="Comment">
        <TextArea name="comment" rows={2} value={verdict.comment}
          onChange={(comment) => onChange({ ...verdict, comment })} />
      </Field>
    </>
  );
}
