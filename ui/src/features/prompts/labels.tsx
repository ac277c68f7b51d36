// Labels, and the dialogs that move them.
import { call } from '../../api';
import { Badge, Diff, openDialog } from '../../design';
import { displayName } from '../../lib';
import { asLines, labelsOf, Prompt, promptPath, servedVersion, textOf } from './model';

export function LabelBadge({ label, version }: { label: string; version?: number | string }): JSX.Element {
  return <Badge tone={label === 'production' ? 'good' : 'accent'}>{label}{version && ` v${version}`}</Badge>;
}

export function Labels({ prompt, version }: { prompt: Prompt; version: number }): JSX.Element {
  return <>{labelsOf(prompt, version).map((label) => <LabelBadge key={label} label={label} />)}</>;
}

const moveLabel = (prompt: Prompt, label: string, version: number | null): Promise<unknown> =>
  call('PATCH', promptPath(prompt.name), { labels: { [label]: version } });

export function promote(prompt: Prompt, version: number): void {
  const served = servedVersion(prompt);
  const lines = (number: number) => asLines(textOf(prompt, number) ?? {});
  openDialog({
    title: `Promote ${displayName(prompt)} v${version} to production`,
    text: (
      <div className="stack tight">
        <p>Applications now get v{served}. All nodes serve v{version} as soon as you promote it.</p>
        {served !== version && <Diff label="Changes in production" before={lines(served)} after={lines(version)} />}
      </div>
    ),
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
  openDialog({
    title: `Remove the label ${label}`,
    text: `Requests for ${displayName(prompt)}@${label} will fail.`,
    button: 'Remove',
    danger: true,
    done: 'The label is removed.',
    run: () => moveLabel(prompt, label, null),
  });
}
