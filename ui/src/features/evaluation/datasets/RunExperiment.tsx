import plus from 'icons/plus-lg.svg';
import trash from 'icons/trash3.svg';
import { useState } from 'react';
import { apiPath, call, refreshAll, useList } from '../../../api';
import { Button, Dialog, Field, Form, Select } from '../../../design';
import { findVersion, Prompt } from '../../prompts/model';
import { keyOptions, ModelChoice, useChargeableKeys, versionOptions } from '../../prompts/pickers';
import { useModelNames } from '../../resources';
import { Checklist } from '../Checklist';
import { Dataset } from './model';

const VARIANTS_MAX = 8;
const EVALUATORS_MAX = 4;

interface Variant { prompt: string; model: string }

function Variants(props: { variants: Variant[]; prompts: Prompt[]; onChange(variants: Variant[]): void }): JSX.Element {
  const { variants, onChange } = props;
  const models = useModelNames();
  const options = [{ value: '', label: 'None: send the input as it is' }, ...versionOptions(props.prompts)];
  const change = (at: number, changed: Partial<Variant>) =>
    onChange(variants.map((variant, i) => (i === at ? { ...variant, ...changed } : variant)));
  return (
    <div className="stack tight">
      {variants.map(({ prompt, model }, i) => (
        <div key={i} className="variant" role="group" aria-label={`Variant ${i + 1}`}>
          <Field label="Prompt">
            <Select options={options} value={prompt} onChange={(to) => change(i, { prompt: to })} />
          </Field>
          <Field label="Model">
            <ModelChoice names={models} value={model} placeholder={prompt ? 'The prompt’s model' : undefined}
              onChange={(to) => change(i, { model: to })} />
          </Field>
          <Button variant="ghost" icon={trash} label={`Remove variant ${i + 1}`} disabled={variants.length === 1}
            onClick={() => onChange(variants.filter((_, other) => other !== i))} />
        </div>
      ))}
      <div className="row">
        <Button small icon={plus} disabled={variants.length >= VARIANTS_MAX}
          onClick={() => onChange([...variants, ...variants.slice(-1)])}>
          Add variant
        </Button>
      </div>
    </div>
  );
}

export function RunExperiment(
  props: { dataset: Dataset; onStarted(ids: string[]): void; onClose(): void },
): JSX.Element {
  const { dataset, onClose } = props;
  const prompts = useList<Prompt>('prompts', { every: 0 }).data ?? [];
  const available = useList<{ name: string }>('evaluators', { every: 0 }).data ?? [];
  const keys = useChargeableKeys() ?? [];
  const [variants, setVariants] = useState<Variant[]>([{ prompt: '', model: '' }]);
  const [evaluators, setEvaluators] = useState<string[]>([]);
  const [key, setKey] = useState('');
  const start = async (): Promise<void> => {
    const keyTeam = keys.find(({ name }) => name === key)?.spec.team;
    for (const variant of variants) {
      const team = findVersion(prompts, variant.prompt)?.prompt.spec.team;
      if (team && team !== keyTeam) throw new Error(`The prompt ${variant.prompt} needs a key of the team ${team}.`);
    }
    const body = { key, evaluators, variants: variants.map((v) => ({ ...v, model: v.model.trim() })) };
    const { ids } = await call<{ ids: string[] }>('POST', apiPath(['datasets', dataset.name, 'experiments']), body);
    props.onStarted(ids);
    refreshAll();
    onClose();
  };
  return (
    <Dialog title="Run an experiment" size="wide" onClose={onClose}>
      <p className="muted">
        Each variant runs on every item. An item with an expected output is scored for an exact match.
      </p>
      <Form button="Start" onSubmit={start} onCancel={onClose}>
        <Variants variants={variants} prompts={prompts} onChange={setVariants} />
        <Field label="Charge to" hint="The key’s budgets, rate limits and guardrails apply.">
          <Select required options={[{ value: '', label: 'Choose a key' }, ...keyOptions(keys)]} value={key}
            onChange={setKey} />
        </Field>
        {available.length > 0 && (
          <Checklist label="Evaluators" most={EVALUATORS_MAX} chosen={evaluators} onChange={setEvaluators}
            options={available.map(({ name }) => ({ value: name, label: name }))} />
        )}
      </Form>
    </Dialog>
  );
}
