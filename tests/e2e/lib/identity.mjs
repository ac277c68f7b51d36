// Mocks of cloud authentication: identity services and AWS signature verification.
import crypto from 'node:crypto';
import http from 'node:http';

const hex = (text) => crypto.createHash('sha256').update(text).digest('hex');
const mac = (key, text) => crypto.createHmac('sha256', key).update(text).digest();

// Verifies a SigV4 signature against the request as it was received.
export function hasValidSignature({ url, headers, bytes }, { secret, region, service }) {
  const [, credential, names, signature] = /^AWS4-HMAC-SHA256 Credential=([^,]+), SignedHeaders=([^,]+), Signature=(.+)$/.exec(headers.authorization);
  const [, ...scope] = credential.split('/');
  const target = url.split('/').map(encodeURIComponent).join('/');
  const canonical = ['POST', target, '', ...names.split(';').map((n) => `${n}:${headers[n]}`), '', names, hex(bytes)].join('\n');
  const text = ['AWS4-HMAC-SHA256', headers['x-amz-date'], scope.join('/'), hex(canonical)].join('\n');
  const key = [scope[0], region, service, 'aws4_request'].reduce(mac, `AWS4${secret}`);
  return mac(key, text).toString('hex') === signature;
}

// Starts a mock identity service that responds by path prefix and records its requests.
export async function identity(t, answers) {
  const asked = [];
  const server = http.createServer((q, r) => {
    let body = '';
    q.on('data', (d) => { body += d; }).on('end', () => {
      asked.push({ method: q.method, url: q.url, headers: q.headers, body });
      const found = Object.keys(answers).find((k) => q.url.startsWith(k));
      const answer = found ? answers[found](asked.at(-1)) : { status: 404, body: 'nothing here' };
      r.writeHead(answer.status ?? 200, answer.headers).end(answer.body ?? JSON.stringify(answer));
    });
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { server.close(); server.closeAllConnections(); });
  return { asked, host: `127.0.0.1:${server.address().port}`, url: `http://127.0.0.1:${server.address().port}` };
}
