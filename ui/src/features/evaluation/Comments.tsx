// What people have written about a trace, span, session or prompt, in the dashboard or through an SDK.
import { useState } from 'react';
import { apiPath, call, hasRole, mayDevelop, Paged, refreshAll, Remote, useRemote } from '../../api';
import { Badge, Button, Field, Form, Loaded, openDialog, TextArea, Time } from '../../design';
import { Markdown } from '../conversation';
import { Score } from './notes';

export interface Commented { type: 'TRACE' | 'OBSERVATION' | 'SESSION' | 'PROMPT'; id: string }

export interface Comment {
  id: string;
  team: string;
  created_at: string;
  content: string;
  author_user_id?: string | null;
  // A note from Phoenix has none.
  object_type?: Commented['type'];
}

export const asComment = ({ id, team, at_us, why = '' }: Score): Comment =>
  ({ id, team, created_at: new Date(at_us / 1000).toISOString(), content: why });

export const mayReadComments = (): boolean => !hasRole('self', 'analyst');

async function fetchComments(team: string | undefined, { type, id }: Commented, signal: AbortSignal): Promise<Comment[]> {
  const all: Comment[] = [];
  for (let after: string | undefined = '0'; after;) {
    const path = apiPath(['comments'], { team, object_type: type, object_id: id, limit: 1000, after });
    const page: Paged<Comment> = await call('GET', path, undefined, { signal });
    all.push(...page.items);
    after = page.next;
  }
  return all;
}

/** Without a team, it finds the comments of all teams that the user can see. */
export function useComments(team: string | undefined, objects: Commented[]): Remote<Comment[]> {
  return useRemote(mayReadComments() ? JSON.stringify(['comments', team, objects]) : null, async (signal) => (
    { data: (await Promise.all(objects.map((object) => fetchComments(team, object, signal)))).flat() }
  ), { every: 15_000 });
}

export const commentsLabel = (count = 0): string => (count > 0 ? `Comments (${count})` : 'Comments');

function remove({ id, team }: Comment): void {
  openDialog({
    title: 'Delete this comment',
    button: 'Delete',
    danger: true,
    done: 'The comment is deleted.',
    run: () => call('DELETE', apiPath(['comments', id], { team })),
  });
}

function Entry({ comment, on }: { comment: Comment; on: Commented }): JSX.Element {
  const { object_type: type } = comment;
  return (
    <li>
      <div className="row">
        <strong className="truncate"><bdi>{comment.author_user_id || 'Application'}</bdi></strong>
        {type === 'TRACE' && on.type !== type && <Badge>On the trace</Badge>}
        <span className="grow" />
        <span className="muted"><Time at={comment.created_at} /></span>
        {type && mayDevelop(comment.team) && <Button small onClick={() => remove(comment)}>Delete</Button>}
      </div>
      <Markdown text={comment.content} />
    </li>
  );
}

function NewComment({ team, on }: { team: string; on: Commented }): JSX.Element {
  const [content, setContent] = useState('');
  const add = async (): Promise<void> => {
    await call('POST', apiPath(['comments'], { team }), { object_type: on.type, object_id: on.id, content });
    setContent('');
    refreshAll();
  };
  return (
    <Form button="Add comment" disabled={!content.trim()} onSubmit={add}>
      <Field label="New comment"><TextArea rows={2} value={content} onChange={setContent} /></Field>
    </Form>
  );
}

export interface CommentsProps {
  comments: Remote<Comment[]>;
  notes?: Comment[];
  // The team and the object that get a new comment.
  team?: string;
  on: Commented;
}

export function Comments({ comments, notes = [], team, on }: CommentsProps): JSX.Element {
  const list = (all: Comment[]): JSX.Element => (all.length === 0 ? <p className="muted">No comments yet.</p> : (
    <ul className="entries" aria-label="Comments">
      {all.sort((a, b) => Date.parse(a.created_at) - Date.parse(b.created_at))
        .map((comment) => <Entry key={comment.id} comment={comment} on={on} />)}
    </ul>
  ));
  return (
    <div className="stack">
      <Loaded of={comments}>{(loaded) => list([...loaded, ...notes])}</Loaded>
      {team && mayDevelop(team) && <NewComment key={on.id} team={team} on={on} />}
    </div>
  );
}
