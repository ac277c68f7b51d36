// A browser tab that Playwright does not control, for measuring page loads. Playwright has the browser report every
// request and script, which costs about as much time as the requests themselves.
import { once } from 'node:events';

export class PlainTab {
  #calls = new Map();
  #sent = 0;

  // `port` is the browser's --remote-debugging-port. `script` runs at the start of every document.
  static async open(port, script, { width = 1440, height = 900 } = {}) {
    const tab = new PlainTab();
    const { webSocketDebuggerUrl } = await (await fetch(`http://127.0.0.1:${port}/json/version`)).json();
    tab.socket = new globalThis.WebSocket(webSocketDebuggerUrl);
    tab.socket.addEventListener('message', ({ data }) => tab.#receive(JSON.parse(data)));
    await once(tab.socket, 'open');
    const { browserContextId } = await tab.send('Target.createBrowserContext', { disposeOnDetach: true });
    const { targetId } = await tab.send('Target.createTarget', { url: 'about:blank', browserContextId });
    ({ sessionId: tab.sessionId } = await tab.send('Target.attachToTarget', { targetId, flatten: true }));
    await tab.send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false });
    await tab.send('Page.enable');
    await tab.send('Page.addScriptToEvaluateOnNewDocument', { source: `(${script})()` });
    return tab;
  }

  #receive({ id, method, result, error }) {
    const [resolve, reject] = this.#calls.get(id ?? method) ?? [];
    this.#calls.delete(id ?? method);
    if (error) reject?.(new Error(error.message));
    else resolve?.(result);
  }

  #wait(idOrEvent) { return new Promise((...both) => { this.#calls.set(idOrEvent, both); }); }

  send(method, params = {}) {
    const id = ++this.#sent;
    this.socket.send(JSON.stringify({ id, method, params, sessionId: this.sessionId }));
    return this.#wait(id);
  }

  async evaluate(code, ...args) {
    const expression = `(${code})(...${JSON.stringify(args)})`;
    const { result, exceptionDetails } = await this.send('Runtime.evaluate', { expression, awaitPromise: true, returnByValue: true });
    if (exceptionDetails) throw new Error(result.description);
    return result.value;
  }

  // Opens a URL, or loads the current one again.
  async load(url) {
    await Promise.all([this.#wait('Page.domContentEventFired'), url ? this.send('Page.navigate', { url }) : this.send('Page.reload')]);
  }

  close() { this.socket.close(); }
}
