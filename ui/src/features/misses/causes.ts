// The causes of prompt cache misses, from the table that the node and quoratectl have.
import table from '../../../../base/wording/cache_causes.def';

const CAUSES = new Map([...table.matchAll(/^X\(\w+, "(\w+)", "(.*)",\s+"(.*)"\)$/gm)].map(([, name, ...words]) => [name, words]));

export const titleOf = (cause: string): string => CAUSES.get(cause)?.[0] ?? cause;
export const fixOf = (cause: string): string => CAUSES.get(cause)?.[1] ?? '';
