/** Replaces the stored chain with a complete snapshot. An interrupted installation is repeated. */
import { mark } from '../../../../protocol/assert.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { jobsIn } from '../../../../protocol/ledger/block.ts';
import type { ChainState, LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { appendLeaf } from '../../../../protocol/merkle/list.ts';
import { eachMapChange, type StateMap } from '../../../../protocol/merkle/map.ts';
import { checkpointOf, devPolicy } from '../../../../protocol/receipt/trust/trust.ts';
import { ledgerJobs } from '../../../../protocol/replica/finality.ts';
import { checkManifest } from '../../../../protocol/snapshot/manifest.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { handoverChange, handoverChanges } from '../../storage/chain/handovers.ts';
import { appendHashes, historyBaseChanges } from '../../storage/chain/history.ts';
import { historyStartChange } from '../../storage/chain/history-limit.ts';
import { jobLogChanges, orderedChanges } from '../../storage/chain/jobs.ts';
import {
  blockChanges,
  finalityChange,
  readUint64,
  storeChanges,
} from '../../storage/chain/records.ts';
import { readFinalHeight, readMap } from '../../storage/chain/recovery.ts';
import { type AssembledSnapshot, assemble, blockPieces } from './assemble.ts';
import { invalidSnapshot } from './error.ts';
import {
  checkedHeightKey,
  clearStaging,
  completeKey,
  stagedSource,
  unstageComplete,
} from './staging.ts';

/** State entries per write batch. */
const batchEntryCount = 4_096;

/**
 * Installs the snapshot that is complete in the store, if there is one. Votes and statements are left as
 * they are, so the node stays bound by everything that it has signed.
 * @param inMemory - The snapshot that this process downloaded, which saves reading it again.
 * @returns The installed state, or null.
 * @see spec/protocol/sync.md Y16
 */
export async function installStaged(
  store: Store,
  rules: LedgerRules,
  inMemory: AssembledSnapshot | null,
): Promise<StateMap | null> {
  const bytes = await store.get('snapshot', completeKey);
  if (bytes === null) return null;
  mark('Y16');
  // The operator's trust file and the clock were checked before the download.
  const manifest = checkManifest(bytes, rules, checkpointOf(rules.genesis, devPolicy), undefined);
  if (typeof manifest === 'string') throw invalidSnapshot(manifest);
  let map: StateMap | null = null;
  const finalHeight = await readFinalHeight(store);
  if (manifest.header.height > finalHeight) {
    const checked = await store.get('snapshot', checkedHeightKey);
    // The snapshot may contradict a block that became final while the node was stopping.
    if (checked !== null && readUint64(checked) < finalHeight) {
      await unstageComplete(store);
      return null;
    }
    const isInMemory = inMemory !== null && sameBytes(inMemory.manifest.bytes, bytes);
    const snapshot = isInMemory ? inMemory : await assemble(manifest, rules, stagedSource(store));
    await writeState(store, snapshot.map);
    await writeBlocks(store, rules, snapshot);
    await store.batch(commitChanges(snapshot), { durable: true });
    map = snapshot.map;
  }
  await clearStaging(store);
  return map;
}

async function writeState(store: Store, map: StateMap): Promise<void> {
  let changes: StoreChange[] = [];
  let writing = Promise.resolve();
  for (const { key, value } of eachMapChange(await readMap(store), map)) {
    if (changes.push({ bucket: 'state', key, value }) < batchEntryCount) continue;
    // The next batch is prepared while the database writes this one.
    await writing;
    writing = store.batch(changes, { durable: false });
    changes = [];
  }
  await writing;
  await store.batch(changes, { durable: false });
}

async function writeBlocks(
  store: Store,
  rules: LedgerRules,
  snapshot: AssembledSnapshot,
): Promise<void> {
  for await (const blocks of blockPieces(snapshot, rules, stagedSource(store))) {
    const jobs = blocks.flatMap(({ items }) => jobsIn(items));
    const changes = [
      ...blockChanges(blocks),
      ...jobLogChanges(blocks),
      ...orderedChanges(blocks),
      ...jobs.flatMap(({ signed }) => storeChanges({ kind: 'store-job', signed })),
    ];
    await store.batch(changes, { durable: false });
  }
}

/** The last batch. Its certificate is what makes the snapshot's block the stored final block. */
function commitChanges({ manifest, map, base, hashes }: AssembledSnapshot): readonly StoreChange[] {
  const { header, certificate, overrun, handovers } = manifest;
  const history = hashes.slice(0, -1).reduce((list, hash) => appendLeaf(list, hash), base.frontier);
  const chain: ChainState = { header, hash: hashes.at(-1)!, map, history };
  const cursor = new StateCursor(map);
  return [
    ...historyBaseChanges(base),
    ...appendHashes(base.frontier, hashes).changes,
    ...handovers.map(handoverChange),
    ...handoverChanges({ chain, certificate, overrun }),
    ...ledgerJobs(cursor, cursor.open()).flatMap(({ signed }) =>
      storeChanges({ kind: 'store-job', signed }),
    ),
    historyStartChange(header.height + 1),
    finalityChange({ chain, certificate, overrun }),
  ];
}
