import { messageOf } from '../../api';
import { forgetLogin, hasToken, logIn, resumeLogin } from '../../api/session';
import { finishLogin } from './oidc';

// Completes a single sign-on redirect, or continues the stored login.
export async function restoreLogin(): Promise<void> {
  try {
    const token = await finishLogin();
    if (token !== null) await logIn(token);
    else if (hasToken()) await resumeLogin();
  } catch (error) {
    forgetLogin(messageOf(error));
  }
}
