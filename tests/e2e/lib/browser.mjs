// As much of a browser as login pages need: cookies, redirects and forms. It visits only 127.0.0.1.
const decode = (html) => html.replace(/&#(\d+);/g, (_, n) => String.fromCharCode(n)).replaceAll('&amp;', '&');
const attribute = (tag, name) => decode(new RegExp(` ${name}="([^"]*)"`).exec(tag)?.[1] ?? '');

export class Browser {
  cookies = new Map(); // By port, although real browsers share them between ports.

  // It does not follow a redirect to a URL that starts with @stopAt.
  constructor(stopAt = null) { this.stopAt = stopAt; }

  // Returns the last response as { url, status, headers, html }. If it stops at a redirect, `url` is the target.
  async open(address, { form, headers } = {}) {
    const url = new URL(address), target = new URL(address);
    if (target.hostname === 'localhost') target.hostname = '127.0.0.1';
    if (target.hostname !== '127.0.0.1') throw new Error(`not on loopback: ${url}`);
    const jar = this.cookies.get(url.port) ?? this.cookies.set(url.port, new Map()).get(url.port);
    const r = await fetch(target, { method: form ? 'POST' : 'GET', body: form && new URLSearchParams(form), redirect: 'manual',
      headers: { cookie: [...jar.values()].join('; '), ...headers } });
    for (const line of r.headers.getSetCookie()) jar.set(line.split('=')[0], line.split(';')[0]);
    const page = { url, status: r.status, headers: r.headers, html: await r.text() };
    if (!r.headers.has('location')) return page;
    const next = new URL(r.headers.get('location'), url);
    return this.stopAt && next.href.startsWith(this.stopAt) ? { ...page, url: next } : this.open(next);
  }

  // Posts the first form of @page with its default values, and @fields.
  submit(page, fields = {}, headers = { origin: page.url.origin }) {
    const tag = /<form[^>]*>/.exec(page.html);
    if (!tag) throw new Error(`no form at ${page.url} (${page.status}): ${page.html}`);
    const inputs = [...page.html.matchAll(/<input[^>]* name=[^>]*>/g)].map(([t]) => [attribute(t, 'name'), attribute(t, 'value')]);
    const selects = [...page.html.matchAll(/(<select[^>]*>)(<option[^>]*>)/g)].map(([, s, o]) => [attribute(s, 'name'), attribute(o, 'value')]);
    return this.open(new URL(attribute(tag[0], 'action'), page.url), { form: { ...Object.fromEntries([...inputs, ...selects]), ...fields }, headers });
  }

  // Opens @address, and fills in the forms of the identity provider (oidc-provider or Keycloak) that it leads to.
  async logIn(address, name) {
    let page = await this.open(address);
    for (let i = 0; i < 3 && page.html.includes('<form') && page.url.port !== new URL(address).port; i++) {
      page = await this.submit(page, { login: name, username: name, password: 'password' });
    }
    return page;
  }
}
