/** Writes the chain of a ledger world to a store as a node would, and copies it through a snapshot. */
import type { Store } from '../../../node/base/interfaces.ts';
import { createKeeper } from '../../../node/validator/runtime/driver.ts';
import {
  type AskSnapshot,
  assemble,
  downloadManifest,
  type PieceSource,
} from '../../../node/validator/runtime/snapshots/assemble.ts';
import { installStaged } from '../../../node/validator/runtime/snapshots/install.ts';
import { snapshotServer } from '../../../node/validator/runtime/snapshots/serve.ts';
import {
  completeKey,
  stagedSource,
  stageRecord,
} from '../../../node/validator/runtime/snapshots/staging.ts';
import {
  endedChanges,
  jobLogChanges,
  orderedChanges,
} from '../../../node/validator/storage/chain/jobs.ts';
import { jobsIn } from '../../../protocol/ledger/block.ts';
import { type ChainState, genesisChain, type LedgerRules } from '../../../protocol/ledger/chain.ts';
import { proposalMessage } from '../../../protocol/ledger/header.ts';
import { proveEnd } from '../../../protocol/ledger/jobs/end.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import type { Effect } from '../../../protocol/replica/effect.ts';
import { checkManifest } from '../../../protocol/snapshot/manifest.ts';
import { snapshotRequestCodec } from '../../../protocol/snapshot/wire.ts';
import type { LedgerWorld } from '../ledger/world.ts';

/** Converts effects to rows, including the job indexes. */
export function indexingKeeper(rules: LedgerRules, kept: ChainState | null = null) {
  return createKeeper(kept, genesisChain(rules), (_, { blocks, ended }) => [
    ...orderedChanges(blocks),
    ...jobLogChanges(blocks),
    ...endedChanges(ended),
  ]);
}

/** Appends the blocks above `from`, up to `to`. */
export async function storeBlocks(
  world: LedgerWorld,
  store: Store,
  from: number,
  to = world.tip.header.height,
): Promise<void> {
  const keeper = indexingKeeper(world.rules, from === 0 ? null : world.chains[from]!);
  for (let height = from + 1; height <= to; height++) {
    const chain = world.chains[height]!;
    const { header } = chain;
    const items = world.bodies[height]!;
    const signature = world
      .holder(world.seatsAt(height)[header.proposer]!)
      .sign(proposalMessage(header));
    const ended = world.ended[height]!.map((job) => ({ ...job, end: proveEnd(chain.map, job.id) }));
    const effects: Effect[] = [
      ...jobsIn(items).map(({ signed }) => ({ kind: 'store-job', signed }) as const),
      {
        kind: 'finalize',
        blocks: [{ header, signature, items }],
        certificate: world.certificate(height),
        overrun: [],
        chain,
        ended,
      },
    ];
    await store.batch(keeper.changes(effects), { durable: height === to });
  }
}

/** A node that serves the snapshot of its stored final chain. */
export function serving(store: Store, final: ChainState): AskSnapshot {
  const server = snapshotServer(store);
  server.follow(final);
  return (request) => server.answer(snapshotRequestCodec.encode(request));
}

export const genesisTrust = ({ genesis }: LedgerRules) => checkpointOf(genesis, devPolicy);

export function sourceOf(ask: AskSnapshot): PieceSource {
  return async (request, read) => {
    const piece = read(await ask(request));
    if (piece === null) throw new Error(`no valid piece of the ${request.kind}`);
    return piece;
  };
}

export async function manifestOf(ask: AskSnapshot, rules: LedgerRules) {
  const manifest = checkManifest(
    (await downloadManifest(ask, 1, null))!,
    rules,
    genesisTrust(rules),
    undefined,
  );
  if (typeof manifest === 'string') throw new Error(manifest);
  return manifest;
}

/** Downloads a snapshot into a store, and installs it. */
export async function copySnapshot(
  ask: AskSnapshot,
  store: Store,
  rules: LedgerRules,
): Promise<void> {
  const manifest = await manifestOf(ask, rules);
  const snapshot = await assemble(manifest, rules, stagedSource(store, sourceOf(ask)));
  await stageRecord(store, completeKey, manifest.bytes);
  await installStaged(store, rules, snapshot);
}
