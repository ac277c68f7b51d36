import { messageOf } from '../../api';
import { logIn, resumeLogin, showLogin } from '../../api/session';
import { finishLogin } from './oidc';

// Completes a single sign-on redirect, or continues the stored login. A failed redirect leaves other tabs logged in.
export async function restoreLogin(): Promise<void> {
  try {
    const grant = await finishLogin();
    await (grant ? logIn(grant) : resumeLogin());
  } catch (error) {
    showLogin(messageOf(error));
  }
}
