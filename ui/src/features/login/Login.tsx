import { useState } from 'react';
import { messageOf, useApi } from '../../api';
import { logIn } from '../../api/session';
import { Button, Card, Field, Form, Input, Notice } from '../../design';
import './login.css';
import { Issuer, startLogin } from './oidc';

const HINT = (
  <>
    On a development cluster, open the <code>dashboard</code> link that it printed at startup. Otherwise, ask your admin,
    or use the token in the node’s <code>admin_token_file</code>. You stay logged in until you log out or close the browser.
  </>
);

function SingleSignOn({ issuer }: { issuer: Issuer | undefined }): JSX.Element | null {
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
  const methods = useApi<Issuer & { self_service?: boolean }>('oidc', { every: 0 }).data;
  const [token, setToken] = useState('');
  return (
    <main className="login">
      <h1><img src="/ui/icon.svg" alt="" />Quorate</h1>
      <Card>
        {notice && <Notice tone="warn">{notice}</Notice>}
        <SingleSignOn issuer={methods} />
        <Form button="Log in" onSubmit={() => logIn({ token: token.trim() })}>
          <Field label={methods?.self_service ? 'Admin token or API key' : 'Admin token'} hint={HINT}>
            <Input type="password" required autoFocus value={token} onChange={setToken} />
          </Field>
        </Form>
      </Card>
    </main>
  );
}
