// One model or prompt version, with its parameters and its response.
import play from 'icons/play-fill.svg';
import stopIcon from 'icons/stop-fill.svg';
import { ReactNode } from 'react';
import { Button, Field, Menu, MenuItem, Select } from '../../design';
import { NUMBERS } from '../prompts/draft';
import { Prompt } from '../prompts/model';
import { ParamFields } from '../prompts/ParamFields';
import { ModelChoice, versionOptions } from '../prompts/pickers';
import { Column, storedText } from './state';

export interface ColumnProps {
  title: string;
  column: Column;
  prompts: Prompt[];
  models: string[];
  isRunning: boolean;
  menu: (MenuItem | false | undefined)[];
  onChange(change: Partial<Column>): void;
  onRun(): void;
  onStop(): void;
  children: ReactNode;
}

function summaryOf({ params }: Column): string {
  const numbers = NUMBERS.filter((name) => params[name]).map((name) => `${name} ${params[name]}`);
  return [...numbers, params.tools && 'tools', params.more && 'others'].filter(Boolean).join(', ');
}

export function ColumnView(props: ColumnProps): JSX.Element {
  const { title, column, prompts, onChange } = props;
  const stored = storedText(prompts, column.prompt);
  const sources = [{ value: '', label: 'Custom messages' }, ...versionOptions(prompts)];
  return (
    <section className="card play-column" aria-label={`Variant ${title}`}>
      <div className="stack tight play-settings">
        <div className="row nowrap">
          <h2 className="grow">Variant {title}</h2>
          <Button small icon={props.isRunning ? stopIcon : play} onClick={props.isRunning ? props.onStop : props.onRun}
            label={`${props.isRunning ? 'Stop' : 'Run'} variant ${title}`} />
          <Menu label={`Actions for variant ${title}`} items={props.menu} />
        </div>
        {(prompts.length > 0 || column.prompt) && (
          <Field label="Prompt">
            <Select options={sources} value={column.prompt} onChange={(prompt) => onChange({ prompt })} />
          </Field>
        )}
        <Field label="Model">
          <ModelChoice names={props.models} value={column.model} placeholder={stored?.model}
            onChange={(model) => onChange({ model })} />
        </Field>
        <details>
          <summary className="truncate">Parameters{summaryOf(column) && `: ${summaryOf(column)}`}</summary>
          <div className="stack tight">
            {stored?.params && <p className="muted small">They override the prompt’s own parameters.</p>}
            <ParamFields params={column.params} onChange={(params) => onChange({ params })} />
          </div>
        </details>
      </div>
      {props.children}
    </section>
  );
}
