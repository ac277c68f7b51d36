// Runs up to four models or prompt versions side by side.
import play from 'icons/play-fill.svg';
import plus from 'icons/plus-lg.svg';
import stopIcon from 'icons/stop-fill.svg';
import { useEffect, useState } from 'react';
import { hasRole, mayDevelop } from '../../api';
import { Button, CopyButton, Menu, Notice, Page } from '../../design';
import { newId } from '../prompts/draft';
import { promote } from '../prompts/labels';
import { findVersion, labelsOf, Prompt } from '../prompts/model';
import { Key } from '../prompts/pickers';
import { useModelNames } from '../resources';
import { useSlot } from '../prompts/storage';
import { useGroupTeams } from '../self/model';
import { menuOf, nextTurn, withColumn } from './actions';
import { ColumnView } from './ColumnView';
import { BY_SECRET, Inputs, KeyChoice, TeamChoice } from './Inputs';
import { OutputView } from './OutputView';
import { blankSetup, Column, COLUMNS_MAX, requestOf, Setup, setupSlot } from './state';
import { Figures, Output } from './stream';
import { Runs, useRuns } from './useRuns';

interface Context { setup: Setup; prompts: Prompt[]; runs: Runs; update(change: Partial<Setup>): void }

/** A column is lowest only if all have finished and every other one is higher. */
function isLowest({ setup, runs }: Context, column: Column, figure: keyof Figures): boolean {
  const of = ({ id }: Column) =>
    (runs.outputs[id]?.state === 'done' ? Number(runs.outputs[id]?.figures?.[figure]) : NaN);
  return setup.columns.length > 1 && setup.columns.every((other) => other === column || of(column) < of(other));
}

function NextSteps({ context, column, output }: { context: Context; column: Column; output: Output }): JSX.Element {
  const { setup, prompts, update } = context;
  const found = column.prompt ? findVersion(prompts, column.prompt) : undefined;
  return (
    <>
      {found && mayDevelop(found.prompt.spec.team)
        && !labelsOf(found.prompt, found.version).includes('production') && (
        <Button small onClick={() => promote(found.prompt, found.version)}>Promote</Button>
      )}
      {!column.prompt && (
        <Button small variant="ghost" onClick={() => update({ messages: [...setup.messages, ...nextTurn(output)] })}>
          Add to messages
        </Button>
      )}
      {output.text && <CopyButton text={output.text} label="Copy response" />}
    </>
  );
}

function Columns({ context, onRun }: { context: Context; onRun(column: Column): void }): JSX.Element {
  const { setup, prompts, runs, update } = context;
  const models = useModelNames();
  const change = (column: Column, changed: Partial<Column>): void => {
    if ('prompt' in changed || 'model' in changed) runs.clear(column.id); // The response would be credited wrongly.
    update({ columns: withColumn(setup, column.id, changed) });
  };
  const remove = (column: Column): void => {
    runs.clear(column.id);
    update({ columns: setup.columns.filter((other) => other !== column) });
  };
  return (
    <div className="play-columns">
      {setup.columns.map((column, i) => {
        const output = runs.outputs[column.id];
        const ranks = {
          isCheapest: isLowest(context, column, 'cost_usd')
            && !Object.values(context.runs.outputs).some((each) => each?.figures?.unpriced),
          isFastest: isLowest(context, column, 'total_us'),
        };
        const removal = setup.columns.length > 1 && { label: 'Remove', danger: true, run: () => remove(column) };
        return (
          <ColumnView key={column.id} title={'ABCD'.charAt(i)} column={column} prompts={prompts} models={models}
            isRunning={output?.state === 'running'} menu={[...menuOf(setup, column, prompts, update), removal]}
            onChange={(changed) => change(column, changed)} onRun={() => onRun(column)}
            onStop={() => runs.stop(column.id)}>
            <OutputView output={output} ranks={ranks}>
              {output?.state === 'done' && <NextSteps context={context} column={column} output={output} />}
            </OutputView>
          </ColumnView>
        );
      })}
    </div>
  );
}

function chosenKey(setup: Setup, keys: Key[]): string {
  if (keys.length === 0 || setup.key === BY_SECRET) return BY_SECRET;
  // A key that was chosen but is no longer offered is never replaced silently.
  if (!setup.key && keys.length === 1) return keys[0]?.name ?? '';
  return keys.find(({ name }) => name === setup.key)?.name ?? '';
}

/** Throws if the column cannot be charged as chosen. */
function checkKey(name: string, secret: string, keys: Key[], prompt?: Prompt): void {
  const [key, team] = [keys.find((candidate) => candidate.name === name), prompt?.spec.team];
  if (name === '') throw new Error('Choose the key to charge, at the top of the page.');
  if (name === BY_SECRET && !/^[!-~]+$/.test(secret) && !hasRole('self')) {
    throw new Error('Enter the API key to charge, at the top of the page.');
  }
  if (key && team && key.spec.team !== team) throw new Error(`This prompt needs a key of the team ${team}.`);
}

/** A team's prompt is visible only to that team's keys. */
function keysFor(setup: Setup, prompts: Prompt[], keys: Key[]): Key[] {
  const teams = setup.columns.flatMap((column) => findVersion(prompts, column.prompt)?.prompt.spec.team ?? []);
  return teams.length === 0 ? keys : keys.filter(({ spec }) => teams.includes(spec.team ?? ''));
}

/** Below a long conversation, a run would otherwise seem to do nothing. */
function revealResponses(): void {
  const first = document.querySelector('.play-output');
  if (first && first.getBoundingClientRect().top > window.innerHeight - 60) first.scrollIntoView({ block: 'center' });
}

export function Playground(props: { initial: Setup; prompts: Prompt[]; keys: Key[] }): JSX.Element {
  const { prompts } = props;
  const [setup, update] = useSlot(setupSlot, () => props.initial);
  const keys = keysFor(setup, prompts, props.keys);
  const [secret, setSecret] = useState('');
  const teams = useGroupTeams();
  const [team = teams[0], setTeam] = useState<string>();
  const runs = useRuns();
  const key = chosenKey(setup, keys);
  const run = (column: Column): void => runs.start(column.id, {
    key: key === BY_SECRET ? '' : key,
    secret: key === BY_SECRET ? secret.trim() : '',
    team,
    prompt: column.prompt,
    request() {
      checkKey(key, secret.trim(), keys, findVersion(prompts, column.prompt)?.prompt);
      return requestOf(setup, column, prompts);
    },
  });
  const runAll = (): void => {
    setup.columns.forEach(run);
    if (key === '') document.querySelector<HTMLElement>('.play-key select')?.focus();
    else revealResponses();
  };
  useEffect(() => {
    const shortcut = (event: KeyboardEvent): void => {
      const isMeant = event.key === 'Enter' && (event.ctrlKey || event.metaKey) && !event.repeat;
      if (isMeant && !document.querySelector('dialog[open]')) runAll();
    };
    window.addEventListener('keydown', shortcut);
    return () => window.removeEventListener('keydown', shortcut);
  });
  const isRunning = setup.columns.some(({ id }) => runs.outputs[id]?.state === 'running');
  const addColumn = (): void =>
    update({ columns: [...setup.columns, ...setup.columns.slice(-1).map((last) => ({ ...last, id: newId() }))] });
  const reset = (): void => {
    runs.stop();
    update({ ...blankSetup(), key: setup.key, leftOut: [], origin: undefined });
  };
  const actions = (
    <>
      {hasRole('self') ? <TeamChoice teams={teams} team={team} onTeam={setTeam} /> : (
        <KeyChoice keys={keys} name={key} secret={secret} onName={(name) => update({ key: name })}
          onSecret={setSecret} />
      )}
      <Button icon={plus} disabled={setup.columns.length >= COLUMNS_MAX} onClick={addColumn}>Compare</Button>
      <Button variant="primary" className="play-run" icon={isRunning ? stopIcon : play}
        aria-keyshortcuts="Control+Enter"
        onClick={isRunning ? () => runs.stop() : runAll}>
        {isRunning ? 'Stop' : 'Run'}
      </Button>
      <Menu label="More actions" items={[{ label: 'Start over', run: reset }]} />
    </>
  );
  return (
    <Page title="Playground" actions={actions}>
      {Boolean(setup.leftOut?.length) && (
        <Notice tone="warn">The playground sends a chat completion, without: {setup.leftOut?.join(', ')}.</Notice>
      )}
      <div className="play-layout" data-columns={setup.columns.length}>
        <Inputs setup={setup} prompts={prompts} update={update} />
        <Columns context={{ setup, prompts, runs, update }} onRun={run} />
      </div>
    </Page>
  );
}
