import { useState } from 'react';
import { messageOf, useApi } from '../../api';
import { logIn } from '../../api/session';
import { Button, Card, Field, Form, Input, Notice } from '../../design';
import './login.css';
import { Issuer, startLogin } from './oidc';

const HINT = (
  <>
    The first token is in the file that <code>admin_token_file</code> names. You stay logged in until you log out or
    close the browser.
  </>
);

function SingleSignOn(): JSX.Element | null {
  const issuer = useApi<Issuer>('oidc', { every: 0 }).data;
  const [error, setError] = useState('');
  if (!issuer?.issuer) return null;
  const trouble = error || issuer.trouble;
  return (
    <>
      {trouble && <Notice tone="bad">{issuer.issuer}: {trouble}</Notice>}
      <Button variant="primary" disabled={issuer.authorization_endpoint === ''}
        onClick={() => startLogin(issuer).catch((cause: unknown) => setError(messageOf(cause)))}>
        Log in at {new URL(issuer.issuer).host}
      </Button>
      <p className="muted login-or">or</p>
    </>
  );
}

export function Login({ notice }: { notice: string }): JSX.Element {
  const [token, setToken] = useState('');
  return (
    <main className="login">
      <h1><img src="/ui/icon.svg" alt="" />Quorate</h1>
      <Card>
        {notice && <Notice tone="warn">{notice}</Notice>}
        <SingleSignOn />
        <Form button="Log in" onSubmit={() => logIn({ token: token.trim() })}>
          <Field label="Admin token or API key" hint={HINT}>
            <Input type="password" required autoFocus value={token} onChange={setToken} />
          </Field>
        </Form>
      </Card>
    </main>
  );
}
