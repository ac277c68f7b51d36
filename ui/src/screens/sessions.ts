// The sessions screen: requests and spans grouped by session.
import m, { Closure } from 'mithril';
import { SearchLine } from '../parts/filter';
import { command } from '../parts/small';
import { param } from '../place';
import { toApiQuery } from './requests';
import { groupOne, Groups } from './trace';

export const Sessions: Closure = () => ({
  view: () => [
    SearchLine('sessions-filter', 'sessions', 'Press Enter. Examples: user=alice, team=search, errors, since=1h, or any text.'),
    m(Groups, { field: 'session' as const, query: toApiQuery(param('q')),
      empty: ['No sessions yet. Send ', command('x-quorate-session'), ' with requests, or ', command('session.id'), ' with spans.'] }),
  ],
});

export const SessionOne = groupOne('session');
