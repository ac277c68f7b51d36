import plus from 'icons/plus-lg.svg';
import icon from 'icons/star.svg';
import { useState } from 'react';
import { apiPath, call, identity, mayDevelop, mayManage, refreshAll } from '../../../api';
import { Button, Dialog, Form, Loaded, Menu, openDialog, toast } from '../../../design';
import { plural } from '../../../lib';
import { newId } from '../../prompts/draft';
import { inTurns } from '../inTurns';
import { Given, ownScores, saveScores, ScoreConfig, Subject, useConfigs, useOwnScores, verdictOf } from './config';
import { ConfigDialog } from './ConfigDialog';
import { ScoreFields } from './ScoreFields';

export interface ScoreButtonProps { team: string; subjects: Omit<Subject, 'team'>[] }

interface ScoreFormProps extends ScoreButtonProps { configs: ScoreConfig[]; given: Given[]; onClose(): void }

function ScoreForm({ team, subjects, configs, onClose, ...props }: ScoreFormProps): JSX.Element {
  const [given] = useState(props.given);
  const [verdict, setVerdict] = useState(() => verdictOf(given, configs));
  const [prefix] = useState(newId);
  // The form shows the earlier scores of one subject only, so those of several stay as they are.
  const scoreOne = async (subject: Subject, i: number): Promise<boolean> => {
    const unseen = subjects.length > 1 ? await ownScores(subject) : [];
    const open = configs.filter(({ id }) => !unseen.some(({ config }) => config === id));
    const isLeft = open.length < configs.length && !open.some(({ id }) => verdict.values[id]?.trim());
    if (!isLeft) await saveScores(subject, open, verdict, given, `${prefix}-${i}`);
    return !isLeft;
  };
  const save = async (): Promise<void> => {
    const scored = await inTurns(subjects, (subject, i) => scoreOne({ ...subject, team }, i)).finally(refreshAll);
    const left = scored < subjects.length ? ` You had scored the other ${subjects.length - scored} already. Open one to correct it.` : '';
    toast(subjects.length === 1 ? 'The score is saved.' : `Scored ${plural(scored, 'row')}.${left}`, left ? 'warn' : 'good');
    onClose();
  };
  return (
    <Form button="Save" onSubmit={save} onCancel={onClose}>
      <ScoreFields configs={configs} verdict={verdict} onChange={setVerdict} />
    </Form>
  );
}

/** With `corrected`, it changes only that score. */
function ScoreDialog({ team, subjects, corrected, onClose }: ScoreButtonProps & { corrected?: Given; onClose(): void }): JSX.Element {
  const remote = useConfigs(team);
  const configs = remote.data?.filter(({ id, is_archived: archived }) => (corrected ? id === corrected.config : !archived)).reverse() ?? [];
  const isSingle = subjects.length === 1;
  const own = useOwnScores(isSingle && !corrected ? { ...subjects[0], team } : undefined);
  const [isCreating, setCreating] = useState(false);
  return (
    <Dialog title={isSingle ? 'Score' : `Score ${plural(subjects.length, 'row')}`} onClose={onClose}>
      <Loaded of={remote}>
        {() => (configs.length === 0 ? <p>The team {team} needs a score config first.</p> : (
          <Loaded of={isSingle && !corrected ? own : { data: corrected ? [corrected] : [] }}>
            {(given) => <ScoreForm team={team} subjects={subjects} configs={configs} given={given} onClose={onClose} />}
          </Loaded>
        ))}
      </Loaded>
      {!corrected && <div className="row"><Button small icon={plus} onClick={() => setCreating(true)}>New score config</Button></div>}
      {isCreating && <ConfigDialog team={team} onClose={() => setCreating(false)} />}
    </Dialog>
  );
}

export interface StoredScore extends Given { team: string; name?: string; author?: string; session?: string }

/** Its author can correct or delete a score, and an admin of the team can delete any. */
export function ScoreMenu({ score }: { score: StoredScore }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const { id, team, name = 'score', trace, parent: span, session } = score;
  const isOwn = score.author === identity()?.name && mayDevelop(team);
  const confirmDeletion = (): void => openDialog({
    title: `Delete this score of ${name}`,
    text: `${score.author ? `${score.author} gave it. ` : ''}This cannot be undone.`,
    button: 'Delete score',
    danger: true,
    done: 'The score is deleted.',
    run: () => call('DELETE', apiPath(['scores', id], { team })),
  });
  return (
    <>
      <Menu label={`Actions for the score ${name}`} items={[
        isOwn && Boolean(score.config) && { label: 'Correct', run: () => setOpen(true) },
        (isOwn || mayManage(team)) && { label: 'Delete', danger: true, run: confirmDeletion },
      ]} />
      {isOpen && <ScoreDialog team={team} subjects={[trace ? { trace, span } : { session }]} corrected={score} onClose={() => setOpen(false)} />}
    </>
  );
}

/** Scores traces, spans or sessions, all alike. A request without a trace is its own trace. */
export function ScoreButton(props: ScoreButtonProps): JSX.Element | null {
  const [isOpen, setOpen] = useState(false);
  if (!props.team || !mayDevelop(props.team)) return null;
  return (
    <>
      <Button small icon={icon} onClick={() => setOpen(true)}>Score</Button>
      {isOpen && <ScoreDialog {...props} onClose={() => setOpen(false)} />}
    </>
  );
}
