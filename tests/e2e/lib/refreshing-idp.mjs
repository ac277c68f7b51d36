// An OpenID provider that only refreshes, for a login that another process has granted.
import crypto from 'node:crypto';
import { identity } from './identity.mjs';

const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');

// Its ID tokens have @claims and the time of @clock. `tokens` lists the refresh tokens that it was sent.
export async function refreshingProvider(t, clock, claims) {
  const { publicKey, privateKey } = crypto.generateKeyPairSync('ec', { namedCurve: 'P-256' }), tokens = [];
  const { url } = await identity(t, {
    '/.well-known/openid-configuration': () => ({ issuer: url, authorization_endpoint: `${url}/authorize`, token_endpoint: `${url}/token`, jwks_uri: `${url}/jwks` }),
    '/jwks': () => ({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'k', alg: 'ES256', use: 'sig' }] }),
    '/token': ({ body }) => {
      const iat = Math.floor(clock.now() / 1000);
      const signed = `${encode({ alg: 'ES256', kid: 'k' })}.${encode({ iss: url, aud: 'quorate', iat, exp: iat + 600, ...claims })}`;
      const signature = crypto.sign('sha256', Buffer.from(signed), { key: privateKey, dsaEncoding: 'ieee-p1363' }).toString('base64url');
      tokens.push(new URLSearchParams(body).get('refresh_token'));
      return { token_type: 'Bearer', access_token: 'unused', id_token: `${signed}.${signature}` };
    },
  });
  return { tokens, config: { issuer: url, client_id: 'quorate', login: { enabled: true } } };
}
