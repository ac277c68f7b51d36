// Converts between the bytes of a body and the JSON documents in it, for plain JSON, server-sent events and Amazon's event stream.
import { frameOfBytes } from '../eventstream.mjs';

export const JSON_TYPE = 'application/json', SSE_TYPE = 'text/event-stream', AMAZON_TYPE = 'application/vnd.amazon.eventstream';

// Returns a list of {name, bytes}. An event that is cut off is left out, as clients do.
export function eventsOf(type, body) {
  if (type.startsWith(SSE_TYPE)) {
    return body.toString('latin1').split(/\r?\n\r?\n/).slice(0, -1).map((event) => event.split(/\r?\n/)).map((lines) => ({
      name: lines.find((line) => line.startsWith('event:'))?.slice(6).trim(),
      bytes: Buffer.from(lines.filter((line) => line.startsWith('data:')).map((line) => line.slice(5).replace(/^ /, '')).join('\n'), 'latin1'),
    })).filter(({ bytes }) => bytes.length > 0 && !bytes.equals(Buffer.from('[DONE]')));
  }
  if (!type.startsWith(AMAZON_TYPE)) return [{ bytes: body }];
  const events = [];
  for (let at = 0, size; at + 16 <= body.length && (size = body.readUInt32BE(at)) >= 16 && at + size <= body.length; at += size) {
    const payload = at + 12 + body.readUInt32BE(at + 4),
      name = /-type...([a-z]+[A-Z][a-zA-Z]+|metadata)/s.exec(body.latin1Slice(at + 12, Math.min(payload, at + size)));
    events.push({ name: name?.[1], bytes: body.subarray(payload, at + size - 4) });
  }
  return events;
}

export function encodeEvent(type, { name, bytes }) {
  if (type === AMAZON_TYPE) return frameOfBytes(name?.endsWith('Exception') ? 'exception' : 'event', name ?? 'chunk', bytes);
  return Buffer.concat([Buffer.from(`${name ? `event: ${name}\n` : ''}data: `), bytes, Buffer.from('\n\n')]);
}
