// Code that the browser downloads only when it is needed.
import { useLayoutEffect } from 'react';
import { createStore, Store, useStore } from './store';

// Its file's name changes with the version, and another version of the node does not have it.
const FAILURE = 'A part of the dashboard could not be loaded. The node may be down, or it may have been upgraded.';

export interface Download<Module> extends Store<{ module?: Module; failure?: string }> { start(): void }

export function createDownload<Module>(load: () => Promise<Module>): Download<Module> {
  const store = createStore<{ module?: Module; failure?: string }>({});
  let isStarted = false;
  const start = (): void => {
    if (isStarted) return;
    isStarted = true;
    load().then((module) => store.set({ module }), () => store.set({ failure: FAILURE }));
  };
  return { ...store, start };
}

export function useDownload<Module>(download: Download<Module>): { module?: Module; failure?: string } {
  useLayoutEffect(() => download.start(), [download]);
  return useStore(download);
}
