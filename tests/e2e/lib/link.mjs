// Relays before the peer ports of a cluster. A pipe holds what goes one way through any number of
// connections, in the order of arrival, at so many bytes a second: a line between two places.
import net from 'node:net';

class Pipe {
  constructor(rate) { this.rate = rate; this.queue = []; this.busy = false; this.bytes = 0; this.longest = 0; }

  pass(from, to, d) {
    from.pause();
    this.queue.push({ from, to, d, at: Date.now() });
    if (!this.busy) this.next();
  }

  next() {
    const { from, to, d, at } = this.queue.shift();
    this.busy = true;
    setTimeout(() => {
      to.write(d);
      this.bytes += d.length;
      this.longest = Math.max(this.longest, Date.now() - at);
      from.resume();
      this.busy = false;
      if (this.queue.length > 0) this.next();
    }, d.length * 1000 / this.rate);
  }
}

export class Links {
  constructor() { this.relays = new Map(); this.sockets = new Set(); this.delayMs = 0; }

  // Gives the port at which @name is dialled instead of its own.
  async before(name, port) {
    const relay = { into: null, out: null };
    relay.server = net.createServer((a) => {
      const b = net.connect(port, '127.0.0.1');
      this.join(a, b, () => relay.into);
      this.join(b, a, () => relay.out);
    });
    this.relays.set(name, relay);
    await new Promise((ok) => relay.server.listen(0, '127.0.0.1', ok));
    return relay.server.address().port;
  }

  join(from, to, pipe) {
    this.sockets.add(from);
    from.setNoDelay();
    from.on('data', (d) => {
      if (pipe()) pipe().pass(from, to, d);
      else if (this.delayMs > 0) setTimeout(() => to.write(d), this.delayMs);
      else to.write(d);
    });
    from.on('error', () => {});
    from.on('close', () => { this.sockets.delete(from); to.destroy(); });
  }

  // All that @from sends to @to, on links of its own and in answer on those of @to.
  slow(from, to, rate) {
    const pipe = new Pipe(rate);
    this.relays.get(from).out = pipe;
    this.relays.get(to).into = pipe;
    return pipe;
  }

  // From now on, every round trip between two nodes takes @ms longer. It may only grow, or data would be reordered.
  delay(ms) { this.delayMs = ms / 2; }

  cut() { for (const s of this.sockets) s.destroy(); }
  close() { this.cut(); for (const r of this.relays.values()) r.server.close(); }
}
