// Unsaved work, kept in this browser for the person who is logged in.
import { useState } from 'react';
import { identity } from '../../api';
import { toast } from '../../design';

export interface Slot<T> {
  read(): T | undefined;
  write(value: T | undefined): void;
}

export function slot<T>(storage: Storage, name: string): Slot<T> {
  const key = `quorate.${name}.${identity()?.name}`;
  let hasWarned = false;
  return {
    read() {
      try {
        return JSON.parse(storage.getItem(key) ?? '') as T;
      } catch {
        return undefined;
      }
    },
    write(value) {
      try {
        if (value === undefined) storage.removeItem(key);
        else storage.setItem(key, JSON.stringify(value));
      } catch {
        storage.removeItem(key);
        if (!hasWarned) toast('This is too large for the browser’s storage, so a reload would discard it.', 'warn');
        hasWarned = true;
      }
    },
  };
}

/** Like useState, but every change is also written to the slot. */
export function useSlot<T>(open: () => Slot<T>, initial: (stored?: T) => T): [T, (change: Partial<T>) => void] {
  const [place] = useState(open);
  const [value, setValue] = useState(() => initial(place.read()));
  const update = (change: Partial<T>): void => {
    const next = { ...value, ...change };
    place.write(next);
    setValue(next);
  };
  return [value, update];
}
