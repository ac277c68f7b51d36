// The folder of these tests. Node 18, which Debian 12 has, knows no import.meta.dirname.
import { fileURLToPath } from 'node:url';

export const here = fileURLToPath(new URL('..', import.meta.url));
