// Ports for the servers that a test starts.
//
// They come from below the kernel's ephemeral range, so no outgoing connection can take one between the check and the
// bind, or while a node is restarting. script/test gives each running step a block of its own in QUORATE_TEST_PORTS.
import net from 'node:net';

const [first, last] = (process.env.QUORATE_TEST_PORTS ?? '12000-19999').split('-').map(Number);
const size = last - first + 1;
let next = Math.floor(Math.random() * size);

// The value of QUORATE_TEST_PORTS for the i-th of n processes that share this block.
export const partOfPorts = (i, n) => `${first + i * Math.floor(size / n)}-${first + (i + 1) * Math.floor(size / n) - 1}`;

const isFree = (port) => new Promise((ok) => {
  const server = net.createServer().once('error', () => ok(false)).listen(port, '127.0.0.1', () => server.close(() => ok(true)));
});

// Returns n ports that nothing listens on. A port is not returned again until the whole block has been used.
export async function freePorts(n) {
  const ports = [];
  for (let tried = 0; ports.length < n; tried++) {
    if (tried === size) throw new Error(`fewer than ${n} ports are free between ${first} and ${last}`);
    const port = first + next++ % size;
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}
