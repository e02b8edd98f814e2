/** Restores a validator whose database was lost, damaged or copied back from a backup. */

import { existsSync } from 'node:fs';
import { readFile, rename, stat } from 'node:fs/promises';
import { uptime } from 'node:os';
import { mark } from '../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import type { Fence } from '../../../protocol/replica/fence.ts';
import {
  nextRestoreWait,
  type RestoreWait,
  restoreStart,
} from '../../../protocol/replica/restore.ts';
import { fileError, removeWhole, writeWhole } from '../../base/files.ts';
import type { Network, Store, StoreChange } from '../../base/interfaces.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { storeDirectoryOf } from '../runtime/resources.ts';
import { fenceChange } from '../storage/chain/fence.ts';
import { readKept } from '../storage/chain/recovery.ts';
import { StorageError } from '../storage/error.ts';
import { openLevelStore } from '../storage/level.ts';
import { OperatorError } from './error.ts';
import type { Log } from './log.ts';
import { isNewNetwork } from './new-network.ts';

const module = 'restore';
/** The row with the public key whose votes this database has recorded. It is lost together with them. */
const signerRow = Uint8Array.of(254);

function recordSigner(
  store: Store,
  publicKey: Uint8Array,
  more: readonly StoreChange[] = [],
): Promise<void> {
  const signer: StoreChange = { bucket: 'meta', key: signerRow, value: publicKey };
  return store.batch([signer, ...more], { durable: true });
}

/**
 * Whether a key must wait before it signs. Call at each start; the first one uses up the file `unused`.
 * @see spec/protocol/sync.md Y21
 */
export async function mayHaveLostVotes(
  paths: OperatorPaths,
  network: Uint8Array,
  publicKey: Uint8Array,
  log: Log,
): Promise<boolean> {
  mark('Y21');
  const store = await openLevelStore({ directory: storeDirectoryOf(paths.data), network });
  try {
    const unused = await readFile(paths.unused, 'utf8').catch(() => '');
    await removeWhole(paths.unused);
    if (existsSync(paths.restoring)) return true;
    const signer = await store.get('meta', signerRow);
    if (signer !== null && sameBytes(signer, publicKey)) return false;
    // Earlier releases did not record the signer. The node itself refuses the votes of another key.
    if (unused.includes(hex(publicKey)) || (await store.range('vote', { limit: 1 })).length > 0) {
      await recordSigner(store, publicKey);
      return false;
    }
    log.warn(
      { module, code: 'NODE_RESTORING' },
      'the database has no record of this key, which may have voted before; the node restores itself',
    );
    return true;
  } finally {
    await store.close();
  }
}

/**
 * On macOS, LevelDB does not flush the drive's cache. A restore does not begin by itself, because after a
 * power failure of all validators, none would have a chain to restore from.
 * @throws OperatorError NODE_UNCLEAN_STOP if the node was running when the computer went down
 */
export async function checkCleanStop(pidFile: string, platform = process.platform): Promise<void> {
  if (platform !== 'darwin') return;
  const left = await stat(pidFile).catch(() => null);
  if (left !== null && left.mtimeMs < Date.now() - 1_000 * uptime())
    throw new OperatorError({ code: 'NODE_UNCLEAN_STOP', file: pidFile });
}

/**
 * Marks the data directory, so that no start signs anything until the restore has finished, and sets
 * an old database aside. An intact one without votes, as after an import, is kept.
 */
export async function beginRestore(
  paths: OperatorPaths,
  network: Uint8Array,
  log: Log,
): Promise<void> {
  const directory = storeDirectoryOf(paths.data);
  const isUnusable = existsSync(directory) && (await hasVotesOrDamage(directory, network));
  await writeWhole(
    paths.restoring,
    'This validator signs nothing until its restore has finished.\n',
  );
  if (!isUnusable) return;
  const movedTo = `${directory}.before-restore-${Date.now()}`;
  await rename(directory, movedTo).catch((cause: unknown) => {
    throw fileError(directory, cause);
  });
  log.warn(
    { module, movedTo },
    'the old database was set aside; delete it when you no longer need it',
  );
}

/** @throws StorageError if the database is in use, or belongs to another network */
async function hasVotesOrDamage(directory: string, network: Uint8Array): Promise<boolean> {
  try {
    const store = await openLevelStore({ directory, network, checkedBytesMax: Infinity });
    await readKept(store, directory, null).finally(store.close);
    return false;
  } catch (error) {
    const codes = ['STORE_OTHER_SEAT', 'STORE_CORRUPT', 'STORE_FAILED'];
    if (error instanceof StorageError && codes.includes(error.code)) return true;
    throw error;
  }
}

/** Resolves when the key may sign again. @throws the signal's reason */
export function untilSafeToSign(
  { node, network }: { readonly node: AnwansiNode; readonly network: Network },
  publicKey: Uint8Array,
  log: Log,
  signal: AbortSignal,
): Promise<void> {
  log.warn(
    { module },
    'not voting until this node has followed the current chain for about 30 seconds, or a quorum reports that the network is new',
  );
  const passed = untilVotesAreOld(node, publicKey, log);
  const hasBlocks = (): boolean => node.state().final.header.height > 0;
  if (hasBlocks()) return passed;
  const reported = isNewNetwork(network, node.rules, publicKey, signal).then((isNew) =>
    isNew && !hasBlocks()
      ? log.info({ module }, 'a quorum has no final block: the network is new, so this node votes')
      : passed,
  );
  return Promise.race([passed, reported]);
}

function untilVotesAreOld(node: AnwansiNode, publicKey: Uint8Array, log: Log): Promise<void> {
  let wait: RestoreWait = restoreStart;
  return new Promise((resolve) => {
    const unwatch = node.watch((event) => {
      if (event.kind !== 'final') return;
      const before: string = wait.kind;
      wait = nextRestoreWait(wait, {
        final: event.chain,
        rules: node.rules,
        publicKey,
        nowMs: Date.now(),
      });
      if (wait.kind === 'duties' && before === 'chain')
        log.warn(
          { module, duties: wait.duties.length },
          'not voting until other validators have finished the work that this one was drawn for',
        );
      if (wait.kind !== 'safe') return;
      log.info({ module, height: event.chain.header.height }, 'it is safe to vote again');
      unwatch();
      resolve();
    });
  });
}

/**
 * Lets the next start sign. The chain is flushed first, so that a power failure cannot roll it back.
 * @param fence - What the key must never sign, if the chain has not moved past its lost votes.
 */
export async function finishRestore(
  paths: OperatorPaths,
  network: Uint8Array,
  publicKey: Uint8Array,
  fence: Fence | null = null,
): Promise<void> {
  const store = await openLevelStore({ directory: storeDirectoryOf(paths.data), network });
  await recordSigner(store, publicKey, [fenceChange(fence)]).finally(store.close);
  await removeWhole(paths.restoring);
}
