// Annotation queues and their items.
import { apiPath, call } from '../../../api';
import { count } from '../../../lib';
import { inTurns } from '../inTurns';
import { Outcome } from '../PickRecords';
import { Subject } from '../scores/config';

export interface Queue {
  id: string;
  team: string;
  name: string;
  description: string | null;
  score_config_ids: string[];
}

export type ObjectType = 'TRACE' | 'OBSERVATION' | 'SESSION';

export interface QueueItem {
  id: string;
  object_type: ObjectType;
  object_id: string;
  status: 'PENDING' | 'COMPLETED';
}

async function enqueueOne(queue: string, { trace, span, session }: Omit<Subject, 'team'>): Promise<boolean> {
  const type: ObjectType = session === undefined ? (span ? 'OBSERVATION' : 'TRACE') : 'SESSION';
  const object = { object_type: type, object_id: session ?? (span || trace) };
  return !(await call<{ repeated?: boolean }>('POST', apiPath(['queues', queue, 'items']), object)).repeated;
}

export async function enqueue({ id, name }: Queue, subjects: Omit<Subject, 'team'>[]): Promise<Outcome> {
  const [added, all] = [await inTurns(subjects, (subject) => enqueueOne(id, subject)), subjects.length];
  if (all === 1) return { added, text: added ? `Added to ${name}.` : `It is in ${name} already.` };
  return { added, text: `Added ${count(added)} to ${name}.${added < all ? ` It had the other ${count(all - added)} already.` : ''}` };
}
