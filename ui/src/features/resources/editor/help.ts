// The schema's descriptions are written for files and the command line. A form shows them without commands.
import { sentence } from '../../../lib';

const REWORDED: [RegExp, string][] = [
  [/`quoratectl credit add` tops up/, 'you top up'],
  [/With `each`, requests/, 'With one for each customer, requests'],
  [/^For a prepaid budget: the first charge .* arms it again/, 'Sends an alert when a balance falls below this many USD'],
  [/for `credit release`/, 'until you release it'],
  [/`limit status`/, 'reports'],
  [/The owner whose `apply --prune` deletes it when/, 'Whose files declare it. It can be deleted when'],
  [/a vendor that `quoratectl [^`]*` lists/, 'a known vendor'],
  [/, (which|created by|as written by) `quoratectl [^.]*/, ''],
  [/\. `quoratectl [^.]*\./, '.'],
];

export const withoutCommands = (text: string): string =>
  REWORDED.reduce((result, [pattern, words]) => result.replace(pattern, words), text);

// A warning is written to follow "warning:". A model's name at its start keeps its case.
export const warningSentence = (text: string): string => text.replace(/^[a-z]+ /, sentence).replace(/[^.?]$/, '$&.');
