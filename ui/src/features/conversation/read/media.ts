// Reads references to images, audio and documents, and decides what of them is safe to show.
import { Fields, fields, firstText } from './json';
import { MediaPart, Part } from './model';

const UPLOAD = /@@@langfuseMedia:([^@]{1,400})@@@/;
const DATA_URL = /^data:([\w.+/-]{0,100})(?:;[\w=.-]{1,40}){0,4};base64,/i;
const RASTER = /^image\/(png|jpeg|jpg|gif|webp|avif)$/i;
const SIGNATURES = { iVBOR: 'image/png', '/9j/': 'image/jpeg', R0lGO: 'image/gif', UklGR: 'image/webp' };

// SVG is not among them: it can hold script and remote references.
export const isRaster = (mime: string): boolean => RASTER.test(mime);

export const isSafeLink = (url: string): boolean => /^(https?:\/\/|mailto:)/i.test(url);

function upload(reference: string): MediaPart {
  const member = (name: string) => reference.split('|').find((m) => m.startsWith(`${name}=`))?.slice(name.length + 1);
  return { type: 'media', mime: member('type') ?? '', name: '', stored: member('id') ?? '' };
}

// Reads a data URL, a link, a reference to an upload, or bare base64.
export function readSource(source: string, mime = '', name = ''): MediaPart {
  const [start, stated] = DATA_URL.exec(source) ?? [];
  if (start !== undefined) return { type: 'media', mime: stated || mime, name, base64: source.slice(start.length) };
  const [, reference] = UPLOAD.exec(source.slice(0, 500)) ?? [];
  if (reference !== undefined) return { ...upload(reference), name };
  if (source === '') return { type: 'media', mime, name };
  if (/^[a-z][\w+.-]{0,30}:/i.test(source)) return { type: 'media', mime, name, url: source };
  const [, sniffed = ''] = Object.entries(SIGNATURES).find(([signature]) => source.startsWith(signature)) ?? [];
  return { type: 'media', mime: mime.includes('/') ? mime : sniffed || mime, name, base64: source };
}

// Splits a text at its references to uploads. A text that is a data URL is a file.
export function readText(text: string): Part[] {
  if (DATA_URL.test(text)) return [readSource(text)];
  return text.split(UPLOAD).flatMap((piece, i): Part[] => {
    if (i % 2 === 1) return [upload(piece)];
    return piece === '' ? [] : [{ type: 'text', text: piece }];
  });
}

// The members under which the APIs nest a file's description.
const HOLDERS = [
  'image_url', 'input_audio', 'inlineData', 'inline_data', 'fileData', 'file_data', 'file', 'image', 'document',
  'video', 'video_url', 'audio', 'resource', 'source',
];
const KINDS =
  /^(?:input_|output_)?(image|audio|video|file|document|blob|uri|media|binary|resource)(?:[_-](?:url|link))?$/;

// Returns the file that a content part describes, if it describes one.
export function readMedia(part: Fields): MediaPart | undefined {
  const type = firstText(part.type);
  const kind = type === '' ? HOLDERS.find((name) => typeof part[name] === 'object') : KINDS.exec(type)?.[1];
  if (kind === undefined) return undefined;
  let all = part;
  for (let i = 0, at = part; i < 3; i++) {
    at = fields(HOLDERS.map((name) => at[name]).find((value) => typeof value === 'object' && value !== null));
    all = { ...all, ...at };
  }
  const source = firstText(
    all.url, all.image_url, all.file_url, all.fileUri, all.file_uri, all.uri, all.file_data, all.image,
  );
  const bytes = firstText(all.blob, all.data, all.bytes, all.base64, all.content);
  const name = firstText(all.filename, all.name, all.title, all.file_id);
  if (source + bytes + name === '' || all.type === 'text' || typeof all.text === 'string') return undefined;
  const family = /image|audio|video/.exec(kind)?.[0] ?? '';
  const format = firstText(all.format) && `${family || 'application'}/${all.format}`;
  const mime = firstText(all.media_type, all.mediaType, all.mimeType, all.mime_type, format, family);
  return readSource(bytes || source, mime, name);
}
