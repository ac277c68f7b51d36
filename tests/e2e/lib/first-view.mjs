// Measures the time from navigation until a screen of the dashboard is painted with all its data.
import { PlainTab } from './plain-tab.mjs';

// Runs in the page. `painted(test)` resolves to the time at which the first frame that passes the test has been painted.
function watch() {
  globalThis.painted = (test) => new Promise((resolve) => {
    const observer = new globalThis.MutationObserver(look);
    function look() {
      if (!test()) return;
      observer.disconnect();
      requestAnimationFrame(() => setTimeout(() => resolve(test() ? performance.now() : globalThis.painted(test))));
    }
    observer.observe(document, { subtree: true, childList: true, attributeFilter: ['aria-busy'] });
    look();
  });
  const isWithout = (busy) => () => document.querySelector('.stat, [role=treeitem]') && !document.querySelector(busy);
  globalThis.isViewed = isWithout('[aria-busy=true]');
  globalThis.viewed = Promise.all([isWithout('[aria-busy=true]:not(canvas)'), globalThis.isViewed].map(globalThis.painted));
}

export async function openLoggedIn(port, url, token) {
  const tab = await PlainTab.open(port, watch);
  await tab.load(`${url}/ui/`);
  await tab.evaluate(async () => {
    await globalThis.painted(() => document.querySelector('[type=password]'));
    document.querySelector('[type=password]').focus();
  });
  await tab.send('Input.insertText', { text: token });
  await tab.evaluate(() => {
    document.querySelector('form').requestSubmit();
    return globalThis.viewed;
  });
  return tab;
}

// Returns the milliseconds of one load of `#/where`. It starts when the browser has finished with the previous one.
export async function firstView(tab, where, { cached }) {
  await tab.evaluate(async (hash) => {
    location.hash = hash;
    await globalThis.painted(globalThis.isViewed);
    await new Promise((resolve) => { globalThis.requestIdleCallback(resolve); });
  }, `#/${where}`);
  if (!cached) await tab.send('Network.clearBrowserCache');
  await tab.load();
  const [figures, charts] = await tab.evaluate(() => globalThis.viewed);
  return { figures, charts };
}
