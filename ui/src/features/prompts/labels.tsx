// Labels, and the dialogs that move them.
import { ReactNode } from 'react';
import { Badge, Diff, openDialog } from '../../design';
import { displayName } from '../../lib';
import { saveEdits } from '../resources';
import { asLines, labelsOf, latestVersion, Prompt, servedVersion, textOf } from './model';

export function LabelBadge({ label, version }: { label: string; version?: number | string }): JSX.Element {
  return <Badge tone={label === 'production' ? 'good' : 'accent'}>{label}{version && ` v${version}`}</Badge>;
}

export function Labels({ prompt, version }: { prompt: Prompt; version: number }): JSX.Element {
  return <>{labelsOf(prompt, version).map((label) => <LabelBadge key={label} label={label} />)}</>;
}

const moveLabel = ({ name, spec }: Prompt, label: string, version?: number): Promise<unknown> =>
  saveEdits([{ kind: 'prompt', name, base: spec, spec: { ...spec, labels: { ...spec.labels, [label]: version } } }]);

// What changes for applications that name no label, if they get `version`.
function ServedChange({ prompt, version, children }: { prompt: Prompt; version: number; children: ReactNode }): JSX.Element {
  const served = servedVersion(prompt);
  const lines = (number: number) => asLines(textOf(prompt, number) ?? {});
  return (
    <div className="stack tight">
      <p>Applications now get v{served}. {children}</p>
      {served !== version && <Diff label="Changes in production" before={lines(served)} after={lines(version)} />}
    </div>
  );
}

export function promote(prompt: Prompt, version: number): void {
  openDialog({
    title: `Promote ${displayName(prompt)} v${version} to production`,
    text: <ServedChange prompt={prompt} version={version}>All nodes serve v{version} as soon as you promote it.</ServedChange>,
    button: 'Promote',
    done: `Version ${version} of ${displayName(prompt)} is in production.`,
    run: () => moveLabel(prompt, 'production', version),
  });
}

export function setLabel(prompt: Prompt, version: number): void {
  openDialog({
    title: `Set a label on v${version}`,
    text: 'Requests for this label get this version immediately, on all nodes. An existing label is moved.',
    fields: [{ name: 'label', label: 'Label', initial: 'staging', required: true }],
    button: 'Set label',
    done: 'The label is set.',
    run: ({ label = '' }) => moveLabel(prompt, label.trim(), version),
  });
}

export function removeLabel(prompt: Prompt, label: string): void {
  const [failing, latest] = [`Requests for ${displayName(prompt)}@${label} will fail.`, latestVersion(prompt)];
  openDialog({
    title: `Remove the label ${label}`,
    text: label !== 'production' ? failing : (
      <ServedChange prompt={prompt} version={latest}>
        <strong>Requests without a label will get the latest version at once, which is v{latest}.</strong> {failing}
      </ServedChange>
    ),
    button: 'Remove',
    danger: true,
    done: 'The label is removed.',
    run: () => moveLabel(prompt, label),
  });
}
