// Links that log a colleague in. The token is in the fragment, which a browser sends to no server.
// `quorated --dev` and script/server print such a link too.
import { createStore, link, place, readLocation } from '../../lib';

const PATH = 'invitation';

export const invitationLink = (token: string): string => `${location.origin}/ui/${link([PATH], { token })}`;

// The token of the link that was opened, until the user accepts or declines it.
export const invitation = createStore<string | null>(null);

// Removes the token from the address bar and the tab's history, before anything else can copy the URL.
function take(): void {
  const { path, query } = place();
  if (path[0] !== PATH) return;
  history.replaceState(null, '', link([]));
  readLocation();
  invitation.set(query.get('token') ?? '');
}

export function watchInvitations(): void {
  take();
  window.addEventListener('hashchange', take);
}
