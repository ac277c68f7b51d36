// The dataset screens: datasets, their experiments, and experiment outputs side by side.
import m, { Children, Closure } from 'mithril';
import { Live } from '../live';
import { badge, button, command, facts, panel } from '../parts/small';
import { Column, Table } from '../parts/table';
import { setParams, link, param, place } from '../place';
import { Paged, Resource } from '../types';
import { amount, asText, count, duration, plural, when } from '../words';
import { linkTo } from './requests';

type Dataset = Resource<{ team: string; title: string; description?: string }>;
interface Experiment {
  id: string; name: string; prompt: string; model: string; at: string; state: string; items: number; runs: number; failed: number;
  cost_usd: string; mean_ms: number; scores: { name: string; mean: number | null }[];
}
interface Run { output: unknown; error: string; trace: string; ms: number; scores: { name: string; value: unknown; reason: string }[] }
interface Item { input: unknown; expected: unknown; runs: (Run | null)[] }
interface Items { experiments: Experiment[]; items: Item[]; total: number; next?: string; incomplete: boolean }

const SIDES_MAX = 4;

const DATASETS: Column<Dataset>[] = [
  { name: 'title', label: 'Dataset', value: (d) => d.spec.title, view: (d) => m('a', { href: link(['datasets', d.name]) }, d.spec.title) },
  { name: 'team', label: 'Team', value: (d) => d.spec.team, view: (d) => linkTo('teams', d.spec.team) },
  { name: 'description', label: 'Description', long: true, value: (d) => d.spec.description || '–' },
];

export const Datasets: Closure = () => {
  const datasets = new Live<Paged<Dataset>>();
  return {
    view: () => datasets.want('datasets').show(({ items }) => m(Table, {
      id: 'datasets', what: 'datasets', columns: DATASETS, rows: items, filtered: true, sort: 'title',
      empty: ['No datasets yet. Create one with the Langfuse or Phoenix SDK, or apply a file with ', command('kind: dataset'), '.'],
    })),
  };
};

const titleOf = (e: Experiment): string => e.name || e.id;

function experimentColumns(all: Experiment[]): Column<Experiment>[] {
  const mean = (e: Experiment, name: string): number | null => e.scores.find((s) => s.name === name)?.mean ?? null;
  return [
    { name: 'name', label: 'Experiment', value: titleOf, view: (e) => [titleOf(e), m('div.hint', [e.prompt, e.model].filter((x) => x !== '').join(' on '))] },
    { name: 'at', label: 'Started', value: (e) => e.at, view: (e) => when(e.at) },
    { name: 'runs', label: 'Runs', value: (e) => e.runs, view: (e) => [`${count(e.runs)} of ${count(e.items)} `,
      e.state === 'done' ? null : badge(e.state, 'warn'), e.failed > 0 ? badge(`${count(e.failed)} failed`, 'bad') : null] },
    ...[...new Set(all.flatMap((e) => e.scores.map((s) => s.name)))].map((name): Column<Experiment> => ({
      name: `score.${name}`, label: `Mean ${name}`, number: true, value: (e) => mean(e, name) ?? 0, view: (e) => mean(e, name)?.toFixed(2) ?? '–',
    })),
    { name: 'took', label: 'Mean duration', number: true, value: (e) => e.mean_ms, view: (e) => duration(e.mean_ms) },
    { name: 'cost', label: 'Cost', number: true, value: (e) => Number(e.cost_usd), view: (e) => amount(e.cost_usd, 'usd') },
  ];
}

const text = (v: unknown): Children => (v === null ? '–' : m('pre', { tabindex: 0 }, asText(v)));

const run = (r: Run | null | undefined): Children => (!r ? m('span.quiet', 'not run') : [
  r.error === '' ? text(r.output) : m('p.note.bad', r.error),
  r.scores.map((s) => m('div', badge(`${s.name}: ${asText(s.value ?? '–')}`, 'plain'), ' ', m('span.quiet', s.reason))),
  r.trace === '' ? null : m('div', m('a', { href: link(['traces', r.trace]) }, 'trace')),
]);

function itemTable({ experiments, items, total, next, incomplete }: Items): Children {
  const columns: Column<Item>[] = [
    { name: 'input', label: 'Input', long: true, value: (x) => asText(x.input), view: (x) => text(x.input) },
    { name: 'expected', label: 'Expected', long: true, value: (x) => asText(x.expected), view: (x) => text(x.expected) },
    ...experiments.map((e, i): Column<Item> => ({ name: e.id, label: titleOf(e), long: true, value: (x) => asText(x.runs[i]?.scores[0]?.value), view: (x) => run(x.runs[i]) })),
  ];
  return panel(plural(total, 'item'),
    incomplete ? m('p.note.warn', 'This dataset has more records than can be read at once: some are missing here.') : null,
    m(Table, { id: 'items', what: 'items', columns, rows: items, empty: ['No items yet. ', command('quoratectl dataset fill'), ' creates them from recorded requests.'] }),
    m('div.buttons', param('after') === '' ? null : button('First', () => setParams({ after: '' })), next === undefined ? null : button('Next', () => setParams({ after: next }))));
}

export const DatasetOne: Closure = () => {
  const dataset = new Live<Dataset>(60000);
  const experiments = new Live<Paged<Experiment>>(10000);
  const items = new Live<Items>(10000);
  return {
    view: () => {
      const path = `datasets/${encodeURIComponent(place().path[1] ?? '')}`;
      return experiments.want(`${path}/experiments`).show(({ items: found }) => {
        const all = [...found].sort((a, b) => a.at.localeCompare(b.at));
        const ids = all.map((e) => e.id);
        const chosen = param('compare') === '' ? ids.slice(-2) : param('compare').split(',').filter((id) => ids.includes(id));
        const toggle = (e: Experiment): Children => m('button.toggle', {
          'type': 'button', 'aria-label': `Compare ${titleOf(e)}`, 'aria-pressed': String(chosen.includes(e.id)), 'disabled': !chosen.includes(e.id) && chosen.length >= SIDES_MAX,
          'onclick': () => setParams({ compare: ids.filter((id) => chosen.includes(id) !== (id === e.id)).join(',') || 'none' }),
        }, chosen.includes(e.id) ? '✓ Compare' : 'Compare');
        return [
          dataset.want(path).show(({ spec }) => panel(spec.title, facts([['Team', linkTo('teams', spec.team)], ['Description', spec.description || '–']]))),
          panel('Experiments', m(Table, { id: 'experiments', what: 'experiments', columns: experimentColumns(all), rows: all, actions: toggle,
            empty: 'No experiments yet. Run one on this dataset with quoratectl, or with the Langfuse or Phoenix SDK.' })),
          items.want(`${path}/items?${new URLSearchParams({ limit: '50', after: param('after') })}&experiments=${encodeURIComponent(chosen.join(','))}`).show(itemTable),
        ];
      });
    },
  };
};
