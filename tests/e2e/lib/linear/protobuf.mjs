// Writes an OTLP request in protobuf. Unlike a library, it keeps duplicates of a single field, and gives unknown members a field.
import { Members } from './repeat.mjs';

const UNKNOWN = [99, 'text'];
const list = (no) => [no, 'message'];

// The number and the type of each field, from opentelemetry-proto. A field whose number depends on its message has that in front.
const FIELDS = {
  resourceSpans: list(1), resourceLogs: list(1), resourceMetrics: list(1), resource: list(1), scope: list(1), dataPoints: list(1), values: list(1),
  scopeSpans: list(2), scopeLogs: list(2), scopeMetrics: list(2), spans: list(2), logRecords: list(2), metrics: list(2), value: list(2),
  events: list(11), links: list(13), sum: list(7), arrayValue: list(5), kvlistValue: list(6),
  key: [1, 'text'], stringValue: [1, 'text'], eventName: [12, 'text'], aggregationTemporality: [2, 'varint'], asDouble: [4, 'double'],
  traceId: [1, 'id'], spanId: [2, 'id'], startTimeUnixNano: [7, 'fixed'], endTimeUnixNano: [8, 'fixed'], name: [1, 'text'],
  'spans.name': [5, 'text'], 'events.name': [2, 'text'], 'logRecords.traceId': [9, 'id'], 'logRecords.spanId': [10, 'id'],
  'logRecords.timeUnixNano': [1, 'fixed'], 'dataPoints.timeUnixNano': [3, 'fixed'],
  'resource.attributes': list(1), 'spans.attributes': list(9), 'events.attributes': list(3), 'logRecords.attributes': list(6),
  'dataPoints.attributes': list(7),
};

const varint = (n) => Buffer.from(n < 128 ? [n] : [n & 127 | 128, ...varint(n >>> 7)]);
const delimited = (bytes) => [2, varint(bytes.length), bytes];

// Each returns the wire type and the bytes.
const WRITERS = {
  message: (v, name) => delimited(protobuf(v, name)),
  text: (v) => delimited(Buffer.from(`${v}`)),
  id: (v) => delimited(Buffer.from(v, 'hex')),
  varint: (v) => [0, varint(v)],
  fixed: (v) => [1, Buffer.from(BigUint64Array.of(BigInt(v)).buffer)],
  double: (v) => [1, Buffer.from(Float64Array.of(v).buffer)],
};

export function protobuf(message, parent = '') {
  return Buffer.concat((message instanceof Members ? message.pairs : Object.entries(message)).flatMap(([name, values]) => {
    const [no, type] = FIELDS[`${parent}.${name}`] ?? FIELDS[name] ?? UNKNOWN;
    return [values].flat().flatMap((v) => {
      const [wireType, ...bytes] = WRITERS[type](v, name);
      return [varint(no << 3 | wireType), ...bytes];
    });
  }));
}
