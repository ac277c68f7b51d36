// The navigation. Related screens share an entry, and are tabs beside each other's title.
import { Screen } from './screen';

// An entry lists the paths of its screens. Without a title, it has that of the first one that the role may view.
interface Layout { title?: string; paths: string[] }
export interface Entry { group: string; title: string; first: Screen; screens: Screen[] }

const entry = (...paths: string[]): Layout => ({ paths });

// No role may get more than 20 entries, so that all fit into a laptop's window.
const STAFF: Record<string, Layout[]> = {
  '': [entry('overview'), entry('me')],
  'Observe': [entry('requests', 'compare'), entry('traces', 'sessions', 'runs'), entry('users')],
  'Spend': [
    entry('usage', 'savings'), entry('budgets', 'limits'),
    { title: 'Billing', paths: ['statements', 'credit', 'rate-cards'] },
  ],
  'Develop': [entry('playground'), entry('prompts'), { title: 'Evaluation', paths: ['scores', 'datasets', 'review'] }],
  'Gateway': [entry('providers', 'models'), entry('routes'), entry('guardrails'), entry('mcp')],
  'Manage': [entry('teams'), entry('alerts'), entry('cluster'), entry('settings', 'audit'), entry('setup')],
};
const MEMBER: Record<string, Layout[]> = {
  '': [entry('me'), entry('my-requests'), entry('my-keys'), entry('my-models')],
  'Develop': [entry('playground')],
};

export function menuOf(allowed: Screen[], isMember: boolean): Entry[] {
  return Object.entries(isMember ? MEMBER : STAFF).flatMap(([group, layouts]) => layouts.flatMap(({ title, paths }) => {
    const screens = paths.flatMap((path) => allowed.find((screen) => screen.path === path) ?? []);
    const [first] = screens;
    return first ? [{ group, title: title ?? first.title, first, screens }] : [];
  }));
}
