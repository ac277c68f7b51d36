// The reset with which mock providers break a connection.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import test from 'node:test';
import { promisify } from 'node:util';

// Returns how the connection has ended for the client, once the process has exited.
async function ending(serve) {
  const program = `
    import net from 'node:net';
    import { reset } from '${import.meta.resolve('../lib/reset.mjs')}';
    const server = net.createServer((socket) => socket.on('error', () => {}).once('data', () => { ${serve}; server.close(); }));
    server.listen(0, '127.0.0.1', () => net.connect(server.address().port, '127.0.0.1').resume()
      .on('error', (e) => console.log(e.code)).on('end', () => console.log('end')).write('Hi'));`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], { timeout: 60_000, killSignal: 'SIGKILL' });
  return stdout.trim();
}

test('the client sees a reset', async () => {
  assert.equal(await ending('reset(socket)'), 'ECONNRESET');
});

test('the process exits although the socket was already shutting down', async () => {
  assert.equal(await ending('socket.end(); reset(socket)'), 'end');
});
