import icon from 'icons/shield-check.svg';
import { useState } from 'react';
import { apiPath, call, mayChange, mayOperate, Resource } from '../../../api';
import { Badge, Button, Card, Code, Column, Facts, Field, Form, Notice, Page, Select, TextArea,
  Tone } from '../../../design';
import { link, plural } from '../../../lib';
import { Coverage, CoverageGaps } from '../Coverage';
import { EditorButton } from '../editor/buttons';
import { ResourcePicker } from '../editor/pickers';
import { ResourcePage } from '../ResourcePage';
import { Definition, nameColumn, ResourceTable, summary } from '../ResourceTable';

interface Check { type: string; action?: string; entities?: string[] }
interface GuardrailSpec { checks: Check[]; match?: object; on?: string[]; applies_to?: string[]; asked?: boolean }
type Guardrail = Resource<GuardrailSpec>;

const ACTION_TONES: Record<string, Tone> = { block: 'bad', redact: 'warn' };
const describe = ({ type, action = 'block', entities }: Check): string =>
  `${action} ${type}${entities ? ` (${entities.join(', ')})` : ''}`;

const COLUMNS: Column<Guardrail>[] = [
  { ...nameColumn('Guardrail'), width: 220 },
  {
    id: 'checks', title: 'Checks', value: (g) => g.spec.checks.map(describe).join(', '),
    cell: (g) => g.spec.checks.map((check, i) => (
      <Badge key={i} tone={ACTION_TONES[check.action ?? 'block']}>{describe(check)}</Badge>)),
  },
  { id: 'on', title: 'Inspects', width: 124, value: (g) => (g.spec.on ?? ['input']).join(', ') },
  {
    id: 'match', title: 'Applies to',
    value: ({ spec }) => [spec.asked && 'opt-in', spec.applies_to?.join(' and '), summary(spec.match)]
      .filter(Boolean).join(', ') || 'all requests',
  },
];

const BLOCKED = link(['requests'], { filter: 'error=true code=guardrail_blocked' });

export function Guardrails(): JSX.Element {
  return (
    <Page title="Guardrails" description="Checks that block, redact or log content in requests and responses."
      actions={<><Button href={BLOCKED}>View blocked requests</Button><EditorButton kind="guardrail" /></>}>
      <ResourceTable kind="guardrail" icon={icon} columns={COLUMNS} href={(g) => link(['guardrails', g.name])}
        about="Add one to redact personal data, block secrets, or call a moderation service." />
      <CoverageGaps kind="guardrail" />
    </Page>
  );
}

interface Trial {
  result: string;
  findings: { check: number; found: string; count: number; action: string }[];
  tags?: Record<string, string>;
  text?: string;
  warnings: string[];
}

const RESULT_TONES: Record<string, Tone> = { passed: 'good', redacted: 'warn' };
const ROLES = [
  { value: 'user', label: 'User message' }, { value: 'system', label: 'System prompt' },
  { value: 'assistant', label: 'Earlier assistant message' }, { value: 'tool', label: 'Tool result' },
  { value: 'response', label: 'Response' },
];

function Outcome({ trial: { result, findings, tags, text, warnings } }: { trial: Trial }): JSX.Element {
  return (
    <>
      <Notice tone={RESULT_TONES[result] ?? 'bad'}>Result: <strong>{result}</strong></Notice>
      {warnings.map((warning) => <Notice key={warning} tone="warn">{warning}</Notice>)}
      <Facts items={findings.map(({ check, found, count, action }) => (
        [`Check ${check + 1}`, `${found}: ${plural(count, 'match', 'matches')}, action ${action}`]))} />
      {tags && <Facts items={Object.entries(tags).map(([name, value]) => [`tag.${name}`, value])} />}
      {result === 'redacted' && text !== undefined && <Code label="Redacted text" text={text} />}
    </>
  );
}

function TestBox({ guardrail: { name, spec } }: { guardrail: Guardrail }): JSX.Element {
  const [input, setInput] =
    useState({ text: '', role: spec.on?.includes('input') === false ? 'response' : 'user', key: '' });
  const [last, setLast] = useState<{ trial: Trial; input: object; spec: string }>();
  const needsKey = mayChange() && spec.checks.some(({ type }) => type === 'judge' || type === 'topics');
  const run = async (): Promise<void> => {
    const body = { ...input, key: input.key || undefined };
    const trial = await call<Trial>('POST', apiPath(['guardrails', name, 'test']), body);
    setLast({ input, spec: JSON.stringify(spec), trial });
  };
  return (
    <Card title="Test" description="Shows what the checks find in a text.">
      <Form button="Run the test" onSubmit={run} disabled={input.text === ''}>
        <Field label="Text">
          <TextArea rows={6} value={input.text} onChange={(text) => setInput({ ...input, text })} />
        </Field>
        <div className="field-grid">
          <Field label="Sent as">
            <Select options={ROLES} value={input.role} onChange={(role) => setInput({ ...input, role })} />
          </Field>
          {needsKey && (
            <Field label="Key that pays for model checks">
              <ResourcePicker kind="key" value={input.key} onChange={(key) => setInput({ ...input, key })} />
            </Field>
          )}
        </div>
      </Form>
      {last?.input === input && last.spec === JSON.stringify(spec) && <Outcome trial={last.trial} />}
    </Card>
  );
}

export function GuardrailDetail({ name }: { name: string }): JSX.Element {
  return (
    <ResourcePage<GuardrailSpec> kind="guardrail" name={name} parent={{ title: 'Guardrails', path: 'guardrails' }}>
      {(guardrail) => (
        <div className="grid">
          {mayOperate() && <TestBox guardrail={guardrail} />}
          <Card title="Definition"><Definition resource={guardrail} /></Card>
          <Coverage kind="guardrail" name={name} />
        </div>
      )}
    </ResourcePage>
  );
}
