import plus from 'icons/plus-lg.svg';
import icon from 'icons/star.svg';
import { useState } from 'react';
import { mayDevelop, refreshAll } from '../../../api';
import { Button, Dialog, Form, Loaded, toast } from '../../../design';
import { plural } from '../../../lib';
import { newId } from '../../prompts/draft';
import { inTurns } from '../inTurns';
import { saveScores, Subject, useConfigs, Verdict } from './config';
import { ConfigDialog } from './ConfigDialog';
import { ScoreFields } from './ScoreFields';

export interface ScoreButtonProps { team: string; subjects: Omit<Subject, 'team'>[] }

function ScoreDialog({ team, subjects, onClose }: ScoreButtonProps & { onClose(): void }): JSX.Element {
  const remote = useConfigs(team);
  const configs = remote.data?.filter((config) => !config.is_archived).reverse() ?? [];
  const [verdict, setVerdict] = useState<Verdict>({ values: {}, comment: '' });
  const [isCreating, setCreating] = useState(false);
  const [prefix] = useState(newId);
  const save = async (): Promise<void> => {
    await inTurns(subjects,
      (subject, i) => saveScores({ ...subject, team }, configs, verdict, `${prefix}-${i}`).then(() => true));
    toast(subjects.length === 1 ? 'The score is saved.' : `Scored ${plural(subjects.length, 'row')}.`);
    refreshAll();
    onClose();
  };
  return (
    <Dialog title={subjects.length === 1 ? 'Score' : `Score ${plural(subjects.length, 'row')}`} onClose={onClose}>
      <Loaded of={remote}>
        {() => (configs.length === 0 ? <p>The team {team} needs a score config first.</p> : (
          <Form button="Save" onSubmit={save} onCancel={onClose}>
            <ScoreFields configs={configs} verdict={verdict} onChange={setVerdict} />
          </Form>
        ))}
      </Loaded>
      <div className="row"><Button small icon={plus} onClick={() => setCreating(true)}>New score config</Button></div>
      {isCreating && <ConfigDialog team={team} onClose={() => setCreating(false)} />}
    </Dialog>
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
