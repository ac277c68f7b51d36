// The first step: choose or add a provider, and test it.
import { useState } from 'react';
import { apiPath, call, refreshAll, Resource, useList } from '../../api';
import { Button, Checkbox, Field, Form, Input, Loaded, Select } from '../../design';
import { saveTogether, testProvider, TestResult, TestResults, useSchema, Vendor } from '../resources';

export interface ChosenProvider { name: string; results: TestResult[] }

const POPULAR = ['openai', 'anthropic', 'gemini', 'azure', 'bedrock', 'vertex', 'mistral', 'openrouter'];
const OWN: Vendor = { name: 'own-server', dialect: 'openai', url_form: 'http://127.0.0.1:11434/v1' };
const EXISTING = 'existing:';

function optionsOf(vendors: Vendor[], existing: string[]): { value: string; label: string }[] {
  const names = vendors.map(({ name }) => name);
  const ordered = new Set([...POPULAR.filter((name) => names.includes(name)), ...names]);
  return [
    ...existing.map((name) => ({ value: EXISTING + name, label: `${name} (already added)` })),
    ...[...ordered].slice(0, POPULAR.length).map((name) => ({ value: name, label: name })),
    { value: OWN.name, label: 'An OpenAI-compatible server, such as vLLM or Ollama' },
    { value: `${EXISTING}sim`, label: 'The built-in simulator, which needs no account' },
    ...[...ordered].slice(POPULAR.length).map((name) => ({ value: name, label: name })),
  ];
}

interface Props { vendors: Vendor[]; existing: string[]; onDone(provider: ChosenProvider): void }

function ProviderForm({ vendors, existing: current, onDone }: Props): JSX.Element {
  const [existing] = useState(() => current.filter((name) => name !== 'sim'));
  const [choice, setChoice] = useState(existing[0] === undefined ? 'openai' : EXISTING + existing[0]);
  const [typed, setTyped] = useState<{ name?: string; url?: string; key?: string; isGeneric?: boolean }>({});
  // The revisions of the providers that this form has added. After a failed test, it may replace them.
  const [added] = useState(() => new Map<string, number>());
  const [failed, setFailed] = useState<ChosenProvider>();
  const vendor = [OWN, ...vendors].find(({ name }) => name === choice);
  const name = vendor ? typed.name ?? vendor.name : choice.slice(EXISTING.length);
  const hasOtherUrl = vendor !== undefined && vendor !== OWN && Boolean(typed.url?.trim());

  const add = async ({ name: vendorName, dialect }: Vendor): Promise<void> => {
    const [url, key] = [typed.url?.trim(), typed.key?.trim()];
    const spec = {
      ...vendor === OWN ? { dialect } : { vendor: vendorName },
      ...url && { base_url: url },
      ...hasOtherUrl && !typed.isGeneric && { behaves_as: vendorName },
      ...key && { api_key: { value: key } },
    };
    await saveTogether([{ kind: 'provider', name, spec, if_revision: added.get(name) ?? 0 }]);
    added.set(name, (await call<Resource<unknown>>('GET', apiPath(['providers', name]))).revision);
    refreshAll();
  };
  const submit = async (): Promise<void> => {
    setFailed(undefined);
    if (vendor) await add(vendor);
    const results = name === 'sim' ? [] : await testProvider(name);
    if (results.every(({ good }) => good)) onDone({ name, results });
    else setFailed({ name, results });
  };
  const choose = (next: string): void => {
    setChoice(next);
    setTyped({}); // A key must never be sent to another vendor than it was typed for.
    setFailed(undefined);
  };
  return (
    <Form button={vendor ? 'Add and test' : 'Test and continue'} onSubmit={submit}>
      <div className="setup-fields">
        <Field label="Vendor"><Select options={optionsOf(vendors, existing)} value={choice} onChange={choose} /></Field>
        {vendor && (
          <>
            <Field label="Provider name" hint={`Clients request models as ${name || 'NAME'}/MODEL.`}>
              <Input required value={name} onChange={(text) => setTyped({ ...typed, name: text })} />
            </Field>
            <Field label="Provider credential" hint="The secret from your vendor. It is stored encrypted, and never shown again.">
              <Input type="password" autoComplete="new-password" required={vendor !== OWN} value={typed.key ?? ''}
                placeholder={vendor.key_env ?? 'Optional'} onChange={(key) => setTyped({ ...typed, key })} />
            </Field>
            <Field label="Base URL" hint={vendor.base_url && 'Change it only to go through a proxy.'}>
              <Input type="url" required={!vendor.base_url} placeholder={vendor.base_url ?? vendor.url_form}
                value={typed.url ?? ''} onChange={(url) => setTyped({ ...typed, url })} />
            </Field>
          </>
        )}
      </div>
      {hasOtherUrl && (
        <Checkbox checked={!typed.isGeneric} onChange={(checked) => setTyped({ ...typed, isGeneric: !checked })}>
          Treat this URL as {choice} itself, with its credential header, request fields and budget rules
        </Checkbox>
      )}
      {failed && (
        <>
          <TestResults results={failed.results} />
          <div className="row">
            <p className="grow muted">The provider {failed.name} is saved. Correct it and test again.</p>
            <Button onClick={() => onDone(failed)}>Continue anyway</Button>
          </div>
        </>
      )}
    </Form>
  );
}

export function ProviderStep({ onDone }: Pick<Props, 'onDone'>): JSX.Element {
  const schema = useSchema();
  const providers = useList<Resource<unknown>>('providers', { every: 0 });
  return (
    <Loaded of={schema}>{({ vendors }) => (
      <Loaded of={providers}>{(all) => (
        <ProviderForm vendors={vendors} existing={all.map(({ name }) => name)} onDone={onDone} />
      )}</Loaded>
    )}</Loaded>
  );
}
