/** Snapshot files: a magic line, the manifest, and each request with its piece, all length-prefixed. */

import type { FileHandle } from 'node:fs/promises';
import { concatBytes, sameBytes, utf8 } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import type { LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { genesisHeader } from '../../../../protocol/receipt/trust/genesis-header.ts';
import { checkpointOf, devPolicy, type Trust } from '../../../../protocol/receipt/trust/trust.ts';
import {
  checkManifest,
  type ProvedManifest,
  snapshotManifestCodec,
} from '../../../../protocol/snapshot/manifest.ts';
import { snapshotRequestCodec } from '../../../../protocol/snapshot/wire.ts';
import type { Store } from '../../../base/interfaces.ts';
import { readBlock } from '../../storage/chain/records.ts';
import { readFinalHeight } from '../../storage/chain/recovery.ts';
import { acceptAncestry, ancestryOf } from './ancestry.ts';
import { type AskSnapshot, assemble, downloadManifest } from './assemble.ts';
import { checkSuccessor } from './catch-up.ts';
import { invalidSnapshot, SnapshotError, unavailableSnapshot } from './error.ts';
import { installStaged } from './install.ts';
import { clearStaging, stageComplete, stagedSource, stagePiece } from './staging.ts';

const magic = utf8('anwansi snapshot 1\n');
const prefixBytes = 4;

/** Downloads a snapshot from one node, checks it against the genesis, and writes it to a file. */
export async function exportSnapshot(
  ask: AskSnapshot,
  rules: LedgerRules,
  file: FileHandle,
): Promise<ProvedManifest> {
  const encoded = await downloadManifest(ask, 1, null);
  if (encoded === null) throw unavailableSnapshot('the node has no final block yet');
  const manifest = checkManifest(encoded, rules, checkpointOf(rules.genesis, devPolicy), undefined);
  if (typeof manifest === 'string') throw invalidSnapshot(manifest);
  await file.writeFile(concatBytes(magic, frame(encoded)));
  let writing = Promise.resolve();
  await assemble(manifest, rules, async (request, read) => {
    const bytes = await ask(request);
    if (bytes.length === 0)
      throw unavailableSnapshot('the node has dropped the snapshot during the export');
    const piece = read(bytes);
    if (piece === null) throw invalidSnapshot('the node sent an invalid piece');
    const frames = concatBytes(frame(snapshotRequestCodec.encode(request)), frame(bytes));
    writing = writing.then(() => file.writeFile(frames));
    await writing;
    return piece;
  });
  await file.sync();
  return manifest;
}

/** Checks a file and installs it. The stored chain is unchanged unless the whole file is valid. */
export async function importSnapshot(
  file: FileHandle,
  store: Store,
  rules: LedgerRules,
  trust: Trust,
): Promise<ProvedManifest & { readonly warning: string | null }> {
  if (!sameBytes(await readUpTo(file, magic.length), magic))
    throw invalidSnapshot('the file is not a snapshot, or it is compressed');
  await installStaged(store, rules, null);
  const storedHeight = await readFinalHeight(store);
  const final = (await readBlock(store, storedHeight))?.header ?? genesisHeader(rules.genesis);
  const manifest = checkSuccessor(
    (await readFrame(file)) ?? new Uint8Array(0),
    rules,
    trust,
    final,
  );
  if (typeof manifest === 'string') throw invalidSnapshot(manifest);
  const { height } = manifest.header;
  if (height <= storedHeight)
    throw new SnapshotError({ code: 'SNAPSHOT_OUTDATED', height, storedHeight });
  const { snapshot, warning } = await stagePieces(file, store)
    .then(async () => {
      const assembled = await assemble(manifest, rules, stagedSource(store));
      const ancestry = await ancestryOf(assembled, store, storedHeight);
      const doubt = acceptAncestry(ancestry, manifest, storedHeight, 'file');
      return { snapshot: assembled, warning: doubt };
    })
    .catch(async (error: unknown) => {
      await clearStaging(store);
      throw error;
    });
  await stageComplete(store, manifest.bytes, storedHeight);
  await installStaged(store, rules, snapshot);
  return { ...manifest, warning };
}

async function stagePieces(file: FileHandle, store: Store): Promise<void> {
  for (let head = await readFrame(file); head !== null; head = await readFrame(file)) {
    const request = tryDecode(snapshotRequestCodec, head);
    const bytes = await readFrame(file);
    if (request === null || request.kind === 'manifest' || bytes === null) throw damaged();
    await stagePiece(store, request, bytes);
  }
}

function frame(bytes: Uint8Array): Uint8Array {
  const framed = concatBytes(new Uint8Array(prefixBytes), bytes);
  new DataView(framed.buffer, framed.byteOffset).setUint32(0, bytes.length);
  return framed;
}

/** Null at the end of the file. */
async function readFrame(file: FileHandle): Promise<Uint8Array | null> {
  const prefix = await readUpTo(file, prefixBytes);
  if (prefix.length === 0) return null;
  const length = new DataView(prefix.buffer).getUint32(0);
  if (prefix.length < prefixBytes || length > snapshotManifestCodec.bytesMax) throw damaged();
  const bytes = await readUpTo(file, length);
  if (bytes.length < length) throw damaged();
  return bytes;
}

async function readUpTo(file: FileHandle, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length; ) {
    const { bytesRead } = await file.read(bytes, at, length - at, null);
    if (bytesRead === 0) return bytes.subarray(0, at);
    at += bytesRead;
  }
  return bytes;
}

const damaged = (): SnapshotError => invalidSnapshot('the file is truncated or damaged');
