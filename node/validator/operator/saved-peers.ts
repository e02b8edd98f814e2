/** The file with the addresses of a node's earlier peers, one per line. The node also runs without it. */
import { readBounded, writeWhole } from '../../base/files.ts';
import { savedText } from '../../base/saved-text.ts';
import type { SavedAddresses } from '../network/peers/address-book.ts';
import type { Log } from './log.ts';

const fileBytesMax = 256 * 1024;
/** Changes are collected for this long, so that peers cannot keep the disk busy. */
const writeDelayMs = 1_000;

export type SavedPeers = SavedAddresses & { readonly flush: () => Promise<void> };

export async function openSavedPeers(file: string, log: Log): Promise<SavedPeers> {
  const warn = (reason: unknown): void =>
    log.warn({ module: 'net', file, reason }, 'the addresses of peers cannot be remembered');
  const bytes = await readBounded(file, fileBytesMax).catch(warn);
  let unsaved: readonly string[] | null = null;
  let timer: NodeJS.Timeout | undefined;
  let writing = Promise.resolve();
  const flush = (): Promise<void> => {
    clearTimeout(timer);
    const text = unsaved?.map((address) => `${address}\n`).join('');
    unsaved = null;
    if (text !== undefined) writing = writing.then(() => writeWhole(file, text)).catch(warn);
    return writing;
  };
  return {
    initial: bytes instanceof Uint8Array ? (savedText(bytes) ?? '').split(/\s+/) : [],
    save: (addresses) => {
      if (unsaved === null) timer = setTimeout(flush, writeDelayMs);
      unsaved = addresses;
    },
    flush,
  };
}
