import { useState } from 'react';
import { useApi } from '../../api';
import { Code, Loaded, Tabs } from '../../design';
import { reachable, SNIPPETS } from './code';

export interface SnippetsProps {
  secret: string;
  model: string;
  // The gateway's URL, without /v1. By default it is the one that this node advertises.
  gateway?: string;
}

const TABS = SNIPPETS.map(({ id, label }) => ({ value: id, label }));

// Shows how to call the gateway from a shell, an SDK or a coding agent.
export function Snippets({ secret, model, gateway }: SnippetsProps): JSX.Element {
  const [chosen, setChosen] = useState('curl');
  const advertised = useApi<{ url: string }>(gateway === undefined ? 'gateway' : null, { every: 0 });
  const snippet = SNIPPETS.find(({ id }) => id === chosen);
  return (
    <div className="stack tight">
      <Tabs label="Client" options={TABS} value={chosen} onChange={setChosen} />
      <Loaded of={gateway === undefined ? advertised : { data: { url: gateway } }}>{({ url }) => snippet && (
        <>
          <Code label={`${snippet.label} snippet`}
            text={snippet.code({ gateway: reachable(url, location.hostname), secret, model })} />
          <p className="muted small">{snippet.hint}</p>
        </>
      )}</Loaded>
    </div>
  );
}
