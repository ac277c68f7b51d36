// Annotation queues and their items.
import { apiPath, call } from '../../../api';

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

/** Returns false if the queue has the object already. */
export async function enqueue(queue: string, type: ObjectType, id: string): Promise<boolean> {
  const [parts, object] = [['queues', queue, 'items'], { object_type: type, object_id: id }];
  const { total } = await call<{ total: number }>('GET', apiPath(parts, object));
  if (total === 0) await call('POST', apiPath(parts), object);
  return total === 0;
}
