// Shows a file from a message. Nothing is ever loaded from another host: a remote image is only a link.
import downloadIcon from 'icons/download.svg';
import fileIcon from 'icons/file-earmark.svg';
import imageIcon from 'icons/image.svg';
import { createContext, ReactNode, useContext, useState } from 'react';
import { apiPath, send, useRemote } from '../../api';
import { Button, classes, Icon } from '../../design';
import { bytes, saveFile } from '../../lib';
import { isRaster, isSafeLink } from './read/media';
import { MediaPart } from './read/model';

// The team whose uploads the messages refer to.
export const MediaTeam = createContext('');

export function ExternalLink({ url, children }: { url: string; children: ReactNode }): JSX.Element {
  if (!isSafeLink(url)) return <>{children}</>;
  return <a href={url} title={url} target="_blank" rel="noopener noreferrer">{children}</a>;
}

function FileChip({ part, note, children }: { part: MediaPart; note?: string; children?: ReactNode }): JSX.Element {
  return (
    <span className="file-chip">
      <Icon icon={part.mime.startsWith('image') ? imageIcon : fileIcon} />
      <span className="truncate">
        <ExternalLink url={part.url ?? ''}>{(part.name || part.url || part.mime || 'File').slice(0, 300)}</ExternalLink>
      </span>
      {note && <span className="muted small">{note}</span>}
      {children}
    </span>
  );
}

function Picture({ part, url }: { part: MediaPart; url: string }): JSX.Element {
  const [isLarge, setLarge] = useState(false);
  const [broken, setBroken] = useState('');
  if (broken === url) return <FileChip part={part} note="Damaged, or cut when it was recorded" />;
  return (
    <button type="button" className={classes('picture', isLarge && 'large')} aria-pressed={isLarge}
      title="Enlarge" onClick={() => setLarge(!isLarge)}>
      <img src={url} alt={part.name || 'Recorded image'} decoding="async" onError={() => setBroken(url)} />
    </button>
  );
}

// The file gets neither its recorded name nor its type, so that opening it by accident runs nothing.
function DownloadButton({ part, load }: { part: MediaPart; load(): Promise<BlobPart> }): JSX.Element {
  const extension = /\/(pdf|wav|mp3|ogg|flac|mp4|webm|csv|json)$/.exec(part.mime)?.[1] ?? 'bin';
  const save = async (): Promise<void> =>
    saveFile(`attachment.${extension}`, new Blob([await load()], { type: 'application/octet-stream' }));
  return <Button small variant="ghost" icon={downloadIcon} label="Download file" onClick={save} />;
}

const toDataUrl = (blob: Blob): Promise<string> => new Promise((resolve, reject) => {
  const reader = new FileReader();
  reader.onload = () => resolve(String(reader.result));
  reader.onerror = () => reject(reader.error);
  reader.readAsDataURL(blob);
});

function Upload({ part, id }: { part: MediaPart; id: string }): JSX.Element {
  const path = apiPath(['media', id], { team: useContext(MediaTeam) });
  const load = async (signal?: AbortSignal): Promise<Blob> => (await send('GET', path, undefined, { signal })).blob();
  const { data, error } = useRemote(isRaster(part.mime) ? path : null, async (signal) =>
    ({ data: await toDataUrl(new Blob([await load(signal)], { type: part.mime })) }), { every: 0 });
  if (data) return <Picture part={part} url={data} />;
  return <FileChip part={part} note={error?.message}>{!error && <DownloadButton part={part} load={load} />}</FileChip>;
}

async function decodeBase64(text: string): Promise<Uint8Array> {
  try {
    return Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (c) => c.charCodeAt(0));
  } catch {
    throw new Error('The file is damaged, or was cut when it was recorded.');
  }
}

export function Media({ part }: { part: MediaPart }): JSX.Element {
  const { base64, stored, mime } = part;
  if (stored) return <Upload part={part} id={stored} />;
  if (base64 === undefined) return <FileChip part={part} note={part.url && 'Not loaded'} />;
  if (isRaster(mime)) return <Picture part={part} url={`data:${mime};base64,${base64}`} />;
  return (
    <FileChip part={part} note={bytes(base64.length * 0.75)}>
      <DownloadButton part={part} load={() => decodeBase64(base64)} />
    </FileChip>
  );
}
