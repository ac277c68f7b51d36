// What can be done with a request or span.
import play from 'icons/play.svg';
import { hasRole } from '../../../api';
import { Button } from '../../../design';
import { link } from '../../../lib';
import { isAbsent } from '../../conversation/read/json';
import { isRequest, typeOf } from '../record';
import { Row } from '../types';

export function RecordActions({ row }: { row: Row }): JSX.Element | null {
  if (hasRole('self')) return null;
  const trace = row.trace ?? row.id;
  const replay = link(['playground'], isRequest(row) ? { request: row.id } : { trace, span: row.id });
  const canReplay = typeOf(row) === 'generation' && !isAbsent(row.input) && hasRole('admin', 'operator', 'team');
  return (
    <>
      {canReplay && <Button small icon={play} href={replay}>Playground</Button>}
    </>
  );
}
