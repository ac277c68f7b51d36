// Counts the tokens of a prompt in any API's form.

// English has about four bytes a token. Rare characters take a token for each byte, which is the most that text can cost.
export function textTokens(text) {
  const ascii = text.replace(/[^\0-\x7f]/g, '').length;
  return Math.ceil(ascii / 4) + Buffer.byteLength(text) - ascii;
}

// Audio that is not an inline WAV file counts as a second.
export const wavSeconds = (bytes) => (bytes?.length >= 44 && bytes.toString('latin1', 0, 4) === 'RIFF' ? (bytes.length - 44) / bytes.readUInt32LE(28) : 1);

// An image that is not an inline PNG counts as a large one.
function imageTokens(bytes, { name }, detail) {
  const [width, height] = bytes?.toString('latin1', 1, 4) === 'PNG' ? [bytes.readUInt32BE(16), bytes.readUInt32BE(20)] : [2048, 768];
  if (/claude/.test(name)) return Math.min(Math.ceil(width * height / 750), 1600);
  if (/gemini/.test(name)) return /gemini-[12]/.test(name) ? 258 * Math.ceil(width / 768) * Math.ceil(height / 768) : 1120;
  const scale = Math.min(1, 2048 / Math.max(width, height), 768 / Math.min(width, height));
  const tiles = detail === 'low' ? 0 : Math.ceil(width * scale / 512) * Math.ceil(height * scale / 512);
  return /gpt-4o-mini/.test(name) ? 2833 + 5667 * tiles : 85 + 170 * tiles;
}

// Returns {kind, data, detail} if the node is an image, audio or a document. `data` is base64, a data URL or absent.
function mediaOf(node) {
  const inline = node.inlineData ?? node.inline_data ?? node.fileData;
  if (inline) return { kind: /^(image|audio)/.exec(inline.mimeType ?? inline.mime_type)?.[1] ?? 'document', data: inline.data };
  if (node.type === 'image_url' || node.type === 'input_image') {
    return { kind: 'image', data: /^data:.*/.exec(node.image_url?.url ?? node.image_url)?.[0], detail: node.image_url?.detail ?? node.detail };
  }
  if (node.type === 'input_audio') return { kind: 'audio', data: node.input_audio.data };
  if (node.type === 'file' || node.type === 'input_file') return { kind: 'document', data: (node.file ?? node).file_data };
  if (node.type === 'document' && ['text', 'content'].includes(node.source?.type)) return undefined; // Claude bills it as text.
  const kind = ['image', 'document'].find((name) => (node.type === name && node.source) || node[name]?.source);
  return kind && { kind, data: node.source?.data ?? node[kind]?.source.bytes };
}

// Returns {text, image, audio, cache}: tokens, and the longest lifetime that a cache marker asks for.
export function countPrompt(parts, model) {
  const count = { text: model.facts.token_count_framing ?? 3, image: 0, audio: 0, cache: undefined };
  const addMedia = ({ kind, data, detail }) => {
    const bytes = data && Buffer.from(data.replace(/^data:[^,]*,/, ''), 'base64');
    if (kind === 'image') count.image += imageTokens(bytes, model, detail);
    else if (kind === 'audio') count.audio += Math.ceil(wavSeconds(bytes) * (/gemini/.test(model.name) ? 32 : 10));
    else count.image += (bytes?.toString('latin1').match(/\/Type\s*\/Page\b/g)?.length ?? 1) * imageTokens(undefined, model);
  };
  const visit = (node) => {
    if (typeof node === 'string') count.text += textTokens(node);
    if (typeof node !== 'object' || node === null) return;
    const marker = node.cache_control ?? node.cachePoint, media = mediaOf(node);
    if (marker && count.cache !== 'long') count.cache = marker.ttl === '1h' ? 'long' : 'short';
    if (media) addMedia(media);
    else for (const [key, value] of Object.entries(node)) if (!['cache_control', 'cachePoint', 'prompt_cache_breakpoint'].includes(key)) visit(value);
  };
  visit(parts);
  return count;
}
