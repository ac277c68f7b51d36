import zlib from 'node:zlib';

// Encodes one frame of application/vnd.amazon.eventstream.
export const frame = (kind, type, payload) => frameOfBytes(kind, type, Buffer.from(JSON.stringify(payload)));

export function frameOfBytes(kind, type, body) {
  const header = (name, value) => Buffer.concat([Buffer.from([name.length]), Buffer.from(name), Buffer.from([7, 0, value.length]), Buffer.from(value)]);
  const headers = Buffer.concat([header(`:${kind}-type`, type), header(':message-type', kind)]);
  const u32 = (n) => { const b = Buffer.alloc(4); b.writeUInt32BE(n); return b; };
  const sizes = Buffer.concat([u32(16 + headers.length + body.length), u32(headers.length)]);
  const all = Buffer.concat([sizes, u32(zlib.crc32(sizes)), headers, body]);
  return Buffer.concat([all, u32(zlib.crc32(all))]);
}
