// Exports the directory of the end-to-end tests. Debian 12's Node 18 lacks import.meta.dirname.
import { fileURLToPath } from 'node:url';

export const here = fileURLToPath(new URL('..', import.meta.url));
