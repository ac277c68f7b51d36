// What can be done with a request or span.
import play from 'icons/play.svg';
import { hasRole } from '../../../api';
import { Button } from '../../../design';
import { link } from '../../../lib';
import { isAbsent } from '../../conversation/read/json';
import { AddToDataset, AddToQueue, ScoreButton } from '../../evaluation';
import { isRequest, subjectOf, typeOf } from '../record';
import { Row } from '../types';

export function RecordActions({ row }: { row: Row }): JSX.Element | null {
  if (hasRole('self')) return null;
  const { trace, span } = subjectOf(row);
  const replay = link(['playground'], isRequest(row) ? { request: row.id } : { trace, span: row.id });
  const canReplay = typeOf(row) === 'generation' && !isAbsent(row.input);
  const { team, input, output } = row;
  return (
    <>
      {canReplay && <Button small icon={play} href={replay}>Playground</Button>}
      <ScoreButton team={team} subjects={[{ trace, span }]} />
      {!row.cut && <AddToDataset team={team} trace={trace} span={span} input={input} output={output} />}
      <AddToQueue team={team} subjects={[{ trace, span }]} />
    </>
  );
}
