// Reads what nodes have written, for tests that search it for secrets.
import fs from 'node:fs';
import path from 'node:path';

// Returns the name and text of each file under @dir. A running node renames and deletes its files, so those are left out.
export function filesUnder(dir) {
  return fs.readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile()).flatMap(({ parentPath, name }) => {
    try {
      return [{ name, text: fs.readFileSync(path.join(parentPath, name), 'latin1') }];
    } catch (e) {
      if (e.code !== 'ENOENT') throw e;
      return [];
    }
  });
}
