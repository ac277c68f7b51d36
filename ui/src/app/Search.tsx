// The global search: screens, resources by name, users by prefix, and requests, traces and sessions by ID.
import searchIcon from 'icons/search.svg';
import { useState } from 'react';
import {
  apiPath, asApiError, call, Groups, isPartial, Items, Paged, Query, runQuery, term, useRemote,
} from '../api';
import { Dialog, Icon, Input, PartialResults, useCombobox, useSettled } from '../design';
import { displayName, link, navigate, Titled } from '../lib';
import { Screen } from './screen';

interface Result { name: string; screen: Screen; href: string }

const MOST_RESULTS = 12;
const NAMES_PER_KIND = 1000;

function resourceResult(screen: Screen, resource: Titled): Result {
  const { name } = resource;
  const href = screen.Detail ? link([screen.path, name]) : link([screen.path], { q: name });
  return { name: ['datasets', 'prompts'].includes(screen.path) ? displayName(resource) : name, screen, href };
}

// A lookup that the role may not use finds nothing. Any other failure makes the whole result partial.
function foundAfter(error: unknown): Items<Result> {
  const { status, message } = asApiError(error);
  return { items: [], partial: status === 0 || status >= 429, warning: message };
}

async function gather(lookups: Promise<Items<Result>>[]): Promise<{ data: Items<Result> }> {
  const all = await Promise.all(lookups.map((lookup) => lookup.catch(foundAfter)));
  return { data: { ...all.find(isPartial), items: all.flatMap(({ items }) => items) } };
}

async function listNames(screen: Screen, signal: AbortSignal): Promise<Items<Result>> {
  if (!screen.searchable) return { items: [] };
  // The list of prices has no pages.
  const path = apiPath([screen.searchable], screen.searchable === 'prices' ? {} : { limit: NAMES_PER_KIND });
  let page = await call<Paged<Titled>>('GET', path, undefined, { signal });
  const items = [...page.items];
  while (page.next) {
    page = await call<Paged<Titled>>('GET', `${path}&after=${encodeURIComponent(page.next)}`, undefined, { signal });
    items.push(...page.items);
  }
  return { items: items.map((resource) => resourceResult(screen, resource)) };
}

// An error message names a child key by its ID, which may lie anywhere in a run's tree.
async function findRuns(screen: Screen, text: string, signal: AbortSignal): Promise<Items<Result>> {
  if (!/^ck_\w+$/.test(text)) return { items: [] };
  const group = ['child_root', 'child_root_name'];
  const query: Query = { from: 'requests', filter: [`child_path=*${text}*`], group, limit: 3 };
  const runs = await runQuery<Groups>(query, signal);
  const items = runs.groups.map(({ child_root: id, child_root_name: name }) =>
    ({ name: String(name || id), screen, href: link([screen.path, String(id)]) }));
  return { ...runs, items };
}

async function findRecords(screen: Screen, text: string, signal: AbortSignal): Promise<Items<Result>> {
  if (screen.path === 'runs') return findRuns(screen, text, signal);
  const from = (['requests', 'traces', 'sessions', 'users'] as const).find((source) => source === screen.path);
  if (!from) return { items: [] };
  const found = (name: string, team?: string): Result => ({ name, screen, href: link([from, name], { team }) });
  if (from === 'users' || from === 'sessions') {
    const params = { from: 'records', field: from.slice(0, -1), prefix: text, limit: 4 };
    const path = apiPath(['query', 'values'], params);
    const values = await call<Items<{ value: string }>>('GET', path, undefined, { signal });
    return { ...values, items: values.items.map(({ value }) => found(value)) };
  }
  const page = await runQuery<Items<{ team: string }>>({ from, filter: [term('id', text)], limit: 3 }, signal);
  return { ...page, items: page.items.map(({ team }) => found(text, from === 'traces' ? team : undefined)) };
}

export function Search({ screens, onClose }: { screens: Screen[]; onClose(): void }): JSX.Element {
  const [text, setText] = useState('');
  const wanted = text.trim();
  const names =
    useRemote('names', (signal) => gather(screens.map((screen) => listNames(screen, signal))), { every: 0 });
  const asksServer = useSettled(wanted, 250) === wanted && wanted.length >= 3;
  const records = useRemote(asksServer ? wanted : null,
    (signal) => gather(screens.map((screen) => findRecords(screen, wanted, signal))), { every: 0 });

  const position = ({ name }: Result): number => name.toLowerCase().indexOf(wanted.toLowerCase());
  const titles = screens.map((screen) => ({ name: screen.title, screen, href: link([screen.path]) }));
  const results = [...titles, ...names.data?.items ?? []]
    .filter((result) => position(result) >= 0)
    .sort((a, b) => (wanted === '' ? 0 : position(a) - position(b) || a.name.length - b.name.length))
    .slice(0, MOST_RESULTS).concat(records.data?.items ?? []);
  const combobox = useCombobox(text, results.map(({ name, screen, href }) => ({
    label: <><Icon icon={screen.icon} className="muted" /> {name}</>,
    note: href === link([screen.path]) ? 'Go to' : screen.title,
    choose: () => { onClose(); navigate(href); },
  })), 0);
  const isSearching = !names.data || (wanted.length >= 3 && !records.data);
  const none = records.data && isPartial(records.data) ? 'Not among the records that could be read' : 'Nothing found';
  return (
    <Dialog title="Search" className="search" onClose={onClose}>
      <div className="search-box">
        <Icon icon={searchIcon} />
        <Input aria-label="Name or ID" placeholder="A name, a user, or the ID of a request or trace" value={text}
          onChange={setText} {...combobox.input} onKeyDown={combobox.onKeyDown} />
      </div>
      <PartialResults />
      {combobox.list}
      {results.length === 0 && <p className="muted" role="status">{isSearching ? 'Searching…' : none}</p>}
    </Dialog>
  );
}
