import plus from 'icons/plus-lg.svg';
import icon from 'icons/star.svg';
import { useState } from 'react';
import { mayDevelop, refreshAll } from '../../../api';
import { Button, Dialog, Form, Loaded, toast } from '../../../design';
import { newId } from '../../prompts/draft';
import { saveScores, Subject, useConfigs, Verdict } from './config';
import { ConfigDialog } from './ConfigDialog';
import { ScoreFields } from './ScoreFields';

export interface ScoreButtonProps extends Subject { onScored?(): void }

function ScoreDialog({ onScored, onClose, ...subject }: ScoreButtonProps & { onClose(): void }): JSX.Element {
  const remote = useConfigs(subject.team);
  const configs = remote.data?.filter((config) => !config.is_archived).reverse() ?? [];
  const [verdict, setVerdict] = useState<Verdict>({ values: {}, comment: '' });
  const [isCreating, setCreating] = useState(false);
  const [prefix] = useState(newId);
  const save = async (): Promise<void> => {
    await saveScores(subject, configs, verdict, prefix);
    toast('The score is saved.');
    refreshAll();
    onScored?.();
    onClose();
  };
  return (
    <Dialog title="Score" onClose={onClose}>
      <Loaded of={remote}>
        {() => (configs.length === 0 ? <p>The team {subject.team} needs a score config first.</p> : (
          <Form button="Save" onSubmit={save} onCancel={onClose}>
            <ScoreFields configs={configs} verdict={verdict} onChange={setVerdict} />
          </Form>
        ))}
      </Loaded>
      <div className="row"><Button small icon={plus} onClick={() => setCreating(true)}>New score config</Button></div>
      {isCreating && <ConfigDialog team={subject.team} onClose={() => setCreating(false)} />}
    </Dialog>
  );
}

/** Scores a trace, one of its spans, or a session. A request without a trace is its own trace. */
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
