// The colour theme: the system's, or one that the user chose.
import { readPreference, writePreference } from './preferences';
import { createStore } from './store';

export type Theme = 'light' | 'dark';

const system = matchMedia('(prefers-color-scheme: dark)');
export const themeChoice = createStore(readPreference('theme') ?? 'auto');
export const theme = createStore<Theme>('light');

function apply(): void {
  const dark = themeChoice.get() === 'dark' || (themeChoice.get() !== 'light' && system.matches);
  document.documentElement.dataset.theme = dark ? 'dark' : 'light';
  theme.set(dark ? 'dark' : 'light');
}

export function chooseTheme(choice: string): void {
  writePreference('theme', choice);
  themeChoice.set(choice);
  apply();
}

system.addEventListener('change', apply);
apply();
