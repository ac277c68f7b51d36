// The login screen: OpenID Connect if it is configured, or an admin token.
import m, { Children, Closure } from 'mithril';
import { logoutReason, logIn } from '../api';
import { findIssuer, Issuer, startLogin } from '../issuer';
import { Form } from '../parts/form';
import { command } from '../parts/small';

export const LogIn: Closure = () => {
  let issuer: Issuer | null = null;
  let trouble = '';
  void findIssuer().then((found) => { issuer = found; m.redraw(); }, () => null); // Token login still works.

  function byIssuer(i: Issuer): Children {
    if (i.issuer === null) return null;
    const why = trouble || i.trouble;
    return [
      why === '' ? null : m('p.note.bad', { role: 'alert' }, `${i.issuer}: ${why}`),
      m('p', m('button.main', { type: 'button', disabled: i.authorization_endpoint === '', onclick: () => startLogin(i).catch((e: Error) => { trouble = e.message; m.redraw(); }) }, `Log in at ${new URL(i.issuer).host}`)),
      m('p.quiet', 'or with a token:'),
    ];
  }

  return {
    view: () => m('main.login', { id: 'main' }, [
      m('h1', 'Quorate'),
      logoutReason() === '' ? null : m('p.note.warn', { role: 'status' }, logoutReason()),
      issuer === null ? null : byIssuer(issuer),
      m(Form, {
        id: 'login', button: 'Log in', fields: [{ name: 'token', label: 'Admin token', type: 'password' as const, hint: 'The token is kept in this tab until you log out or close it.' }],
        run: async (v) => { await logIn((v.token ?? '').trim()); },
      }),
      m('p.quiet', 'Give each person their own token: ', command('quoratectl token create NAME --role read'), ' (or ', command('admin'), '). The first one is in the file that the node’s ', command('admin_token_file'), ' names.'),
    ]),
  };
};
