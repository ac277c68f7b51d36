import { useMemo } from 'react';

// Returns `value` as it was when `key` last changed. A hook that depends on the result ignores mere changes of identity.
export function useStable<Value>(value: Value, key: string | boolean): Value {
  // eslint-disable-next-line react-hooks/exhaustive-deps -- The key stands for the value.
  return useMemo(() => value, [key]);
}
