// Saves the current screen's filter, period, order and columns under a name, for everyone in a team.
import bookmark from 'icons/bookmark.svg';
import linkIcon from 'icons/link-45deg.svg';
import plus from 'icons/plus-lg.svg';
import trash from 'icons/trash.svg';
import { MouseEvent } from 'react';
import { apiPath, call, identity, mayChange, mayDevelop, mayDevelopAny, Paged, useList } from '../../api';
import { link, Params, place, usePlace } from '../../lib';
import { Button, writeClipboard } from '../Button';
import { Loaded } from '../feedback';
import { Icon } from '../Icon';
import { openDialog } from '../overlay/FormDialog';
import { Popover } from '../overlay/Popover';
import { toast } from '../overlay/Toasts';
import { chosenColumns } from '../table/tools';

interface View { id: string; team: string | null; name: string; screen: string; params: string | null }

// These say which row is open, and are no part of a view.
const OPEN_ROW = ['open', 'team', 'span', 'tab'];

function currentParams(table?: string): Params {
  const params = [...place().query].filter(([name]) => !OPEN_ROW.includes(name));
  return { ...Object.fromEntries(params), columns: table && chosenColumns(table) };
}

const textOf = (params: Params): string => link([], Object.fromEntries(Object.entries(params).sort())).slice(3);

const deleteView = ({ id }: View): Promise<unknown> => call('DELETE', apiPath(['views', id]));

async function save(screen: string, params: string, views: View[]): Promise<void> {
  const teams = mayChange() ? (await call<Paged<{ name: string }>>('GET', 'teams?limit=1000')).items : [];
  const options = [
    { value: '', label: 'Those with a role in the cluster' },
    ...teams.map(({ name }) => ({ value: name, label: `Also the team ${name}` })),
  ];
  openDialog({
    title: 'Save this view',
    text: !mayChange() && `Everyone in the team ${identity()?.team ?? ''} can open it.`,
    fields: [
      { name: 'name', label: 'Name', required: true, hint: 'It replaces a view of the same name.' },
      ...(mayChange() ? [{ name: 'team', label: 'Who sees it', options }] : []),
    ],
    button: 'Save',
    done: 'The view is saved.',
    run: async ({ name = '', team = identity()?.team ?? '' }) => {
      await call('POST', apiPath(['views'], { team }), { name: name.trim(), screen, params });
      await Promise.all(views.filter((old) => old.name === name.trim() && (old.team ?? '') === team).map(deleteView));
    },
  });
}

const remove = (view: View): void => openDialog({
  title: `Delete ${view.name}`,
  text: 'The view is deleted for everyone.',
  button: 'Delete',
  danger: true,
  run: () => deleteView(view),
});

function Choices({ screen, params, close }: { screen: string; params: string; close(): void }): JSX.Element {
  const remote = useList<View>('views?limit=1000', { every: 0 });
  const views = (remote.data ?? []).filter((view) => view.screen === screen)
    .sort((a, b) => a.name.localeCompare(b.name));
  const hrefOf = (text: string | null): string => link([screen], Object.fromEntries(new URLSearchParams(text ?? '')));
  const copy = async (event: MouseEvent): Promise<void> => {
    await writeClipboard(new URL(hrefOf(params), location.href).href, event.currentTarget);
    close();
    toast('The link is copied.');
  };
  return (
    <div className="saved-views">
      <Loaded of={remote}>
        {() => views.map((view) => (
          <div key={view.id} className="saved-view">
            <a className="menu-item" href={hrefOf(view.params)} aria-current={(view.params ?? '') === params}
              onClick={close}>
              <span className="grow truncate">{view.name}</span>
              {view.team !== identity()?.team && <span className="muted small">{view.team}</span>}
            </a>
            {mayDevelop(view.team ?? undefined) && (
              <Button small variant="ghost" icon={trash} label={`Delete ${view.name}`}
                onClick={() => { close(); remove(view); }} />
            )}
          </div>
        ))}
      </Loaded>
      {remote.data && <p className="muted small saved-views-end">{views.length === 0 && 'No saved views yet'}</p>}
      {mayDevelopAny() && (
        <Button variant="ghost" icon={plus} disabled={!remote.data}
          onClick={() => save(screen, params, views).then(close)}>Save this view</Button>
      )}
      <Button variant="ghost" onClick={copy}><Icon icon={linkIcon} />Copy link</Button>
    </div>
  );
}

// `table` is the label of the screen's table, whose choice of columns belongs to the view.
export function SavedViews({ table }: { table?: string }): JSX.Element {
  const screen = usePlace().path[0] ?? 'overview';
  return (
    <Popover label="Saved views" button={{ icon: bookmark, children: 'Views' }}>
      {(close) => <Choices screen={screen} params={textOf(currentParams(table))} close={close} />}
    </Popover>
  );
}
