/** Finalizes blocks: advances the base of the block tree and prunes everything that is now obsolete. */

import { transactionHexId } from '../account/transaction.ts';
import { assert, mark } from '../assert.ts';
import { type Hex, hex } from '../bytes.ts';
import type { Certificate } from '../consensus/message.ts';
import type { SignedJob } from '../job/job.ts';
import { jobsIn, statementsIn, transactionsIn } from '../ledger/block.ts';
import { type ChainState, inVersion } from '../ledger/chain.ts';
import { isClosed } from '../ledger/epochs/epoch-change.ts';
import { featuresOfJob } from '../ledger/job-record.ts';
import { type EndedJob, proveEnd } from '../ledger/jobs/end.ts';
import { machineStore } from '../ledger/machines/store.ts';
import { type Charge, StateCursor } from '../ledger/state.ts';
import { signatureBytes } from '../params.ts';
import { isKnownVersion, versionAt } from '../versions.ts';
import { isOrdered, openJobs } from './block-content.ts';
import { askFinal, wantFinal } from './block-requests.ts';
import { followDuties, startDuties } from './duty.ts';
import { enterEpoch, otherSeats } from './epoch.ts';
import { checkCommitter, renewAccusations } from './evidence.ts';
import { removeJob, removeStatement } from './mempool.ts';
import { forgetOwnStatements } from './own-statements.ts';
import { followTerm } from './readiness.ts';
import type { CertifiedBlock, ReplicaState, TreeEntry } from './state.ts';
import { pruneTransactions } from './transaction-pool.ts';
import { dropBlock, dropOrphans, missingBelow, wantChain } from './tree.ts';
import { learnCertificates, pruneVotings, startVotings } from './voting/voting.ts';
import type { SealedBlock } from './wire.ts';

/** Missing ancestors are requested one by one. With more than this many, a range is requested too. */
const stepwiseHeightMax = 3;

/** Records a Final certificate whose block may not have arrived yet. */
export function certify(state: ReplicaState, certificate: Certificate): void {
  if (certificate.view <= (state.certified?.certificate.view ?? state.finalRef.view)) return;
  state.certified = { id: hex(certificate.block), certificate };
}

/**
 * Moves the final chain up to a certified block, if every block up to it is applied.
 * @see spec/protocol/replica.md R32, R33
 */
export function finalizeReady(state: ReplicaState): boolean {
  for (const target of [state.certified, state.stretch]) {
    const path = target === null ? null : pathTo(state, target.id);
    if (target === null || path === null) continue;
    mark('R33');
    const isBehind = target.id === state.stretch?.id;
    advance(state, target, path);
    if (isBehind) askFinal(state);
    return true;
  }
  if (state.certified !== null) {
    mark('R32');
    const { id, certificate } = state.certified;
    seekAncestors(state, { id, view: certificate.view });
  }
  for (const target of [state.certified, state.stretch])
    if (target) noteUnknownRules(state, target);
  return false;
}

/**
 * Trusts only a certified header, because any leader can sign a header with any version. @see
 * spec/protocol/upgrades.md F43
 */
function noteUnknownRules(state: ReplicaState, { id }: CertifiedBlock): void {
  const version = (state.tree.get(id) ?? state.orphans.get(id))?.header.version;
  if (version === undefined || isKnownVersion(version) || state.unknownRules !== null) return;
  mark('F43');
  state.unknownRules = version;
  state.effects.push({ kind: 'notice', notice: { kind: 'rules-unknown', version } });
}

function advance(
  state: ReplicaState,
  { certificate }: CertifiedBlock,
  path: readonly TreeEntry[],
): void {
  // Blocks past the end of an epoch only served to make that end final, and are left out of the chain.
  const end = path.findIndex(({ chain }) => isClosed(chain!));
  const own = end < 0 ? path : path.slice(0, end + 1);
  const last = own.at(-1);
  assert(last !== undefined && last.chain !== null, 'a block to be made final is new and applied');
  const blocks = own.map(sealed);
  const overrun = path.slice(own.length).map(sealed);
  // A quorum has accepted these timestamps, so a block that our own clock held back counts as valid.
  for (const entry of own) if (!entry.validated) learn(state, entry);
  if (!last.validated) state.recalled.push(last.ref.id);
  const hasJumped = skippedMsAt(last.chain) > skippedMsAt(state.final);
  state.final = last.chain;
  state.finalRef = last.ref;
  state.finalArrivedMs = last.arrivedMs;
  state.finalIntervalMs = last.intervalMs;
  state.finalItemCount = blocks.at(-1)!.items.length;
  state.finalCertificate = certificate;
  const { view } = last.ref;
  if ((state.certified?.certificate.view ?? 0) <= view) state.certified = null;
  if ((state.stretch?.certificate.view ?? 0) <= view) state.stretch = null;
  const ended = own.flatMap(provedEnds);
  const charges = new Map(own.flatMap(chargesOf));
  state.effects.push({
    kind: 'finalize',
    blocks,
    certificate,
    overrun,
    chain: last.chain,
    chains: own.map(({ chain }) => chain!),
    ended,
    charges,
    events: own.map(({ events }) => events),
  });
  if (end >= 0) enterEpoch(state);
  else state.closing = null;
  const { ledger } = state.rules;
  const version = versionAt(last.header, ledger.genesis);
  if (version !== ledger.version)
    state.rules = { ...state.rules, ledger: inVersion(ledger, version) };
  followTerm(state);
  state.otherSeats = otherSeats(state.final, state.rules.ledger);
  if (hasJumped) renewAccusations(state);
  prune(state);
  pruneVotings(state);
  followDuties(state);
}

const skippedMsAt = ({ map }: ChainState): number => new StateCursor(map).skippedMs();

function sealed({ header, signature, items }: TreeEntry): SealedBlock {
  return { header, signature, items: items! };
}

/** The charges of a block's transactions, read now because a later state may no longer have them. */
function chargesOf({ items, chain }: TreeEntry): readonly (readonly [Hex, Charge])[] {
  const cursor = new StateCursor(chain!.map);
  return transactionsIn(items!).flatMap(({ transaction }) => {
    const charge = cursor.charge(transaction.account, transaction.nonce).get();
    return charge === null ? [] : [[transactionHexId(transaction), charge] as const];
  });
}

/** The jobs that a block ended. A record that will leave the state is proved while it is still there. */
function provedEnds({ ended, chain }: TreeEntry): readonly EndedJob[] {
  return ended.map((job) => {
    if (!featuresOfJob(job.record).retiredRecords) return job;
    mark('R78');
    return { ...job, end: proveEnd(chain!.map, job.id) };
  });
}

/** The applied blocks after the final block, up to `id`; null if one is missing. */
function pathTo(state: ReplicaState, id: Hex): readonly TreeEntry[] | null {
  const path: TreeEntry[] = [];
  for (let at = id; at !== state.finalRef.id; ) {
    const entry = state.tree.get(at);
    if (entry === undefined || entry.chain === null) return null;
    path.push(entry);
    at = entry.ref.parent;
  }
  return path.reverse();
}

/**
 * Requests what is missing below a certified block. The certificate vouches for the ancestors too,
 * because their hashes are known.
 * @see spec/protocol/replica.md R24, R25
 */
export function seekAncestors(
  state: ReplicaState,
  { id, view }: { readonly id: Hex; readonly view: number },
): void {
  mark('R24');
  wantChain(state, id, { view, from: state.source });
  const orphan = state.orphans.get(id);
  const missing = orphan === undefined ? null : missingBelow(state, orphan);
  if (missing !== null && missing.childHeight > state.finalRef.height + stepwiseHeightMax) {
    mark('R25');
    wantFinal(state);
  }
}

function prune(state: ReplicaState): void {
  const { finalRef, tree, orphans } = state;
  const { height, view, id: base } = finalRef;
  const kept = new Set<Hex>([base]);
  state.unsure = new Map();
  const keep = (one: Hex, { sure, header }: Pick<TreeEntry, 'sure' | 'header'>): void => {
    if (!sure) state.unsure.set(header.view, [...(state.unsure.get(header.view) ?? []), one]);
  };
  // Parents come before their children, so one pass finds all descendants of the base.
  for (const [id, entry] of tree) {
    const grows =
      entry.header.height > height && entry.header.view > view && kept.has(entry.ref.parent);
    if (grows) {
      kept.add(id);
      keep(id, entry);
    } else dropBlock(state, id);
  }
  dropOrphans(state, ({ header }) => header.height > height + 1 && header.view > view);
  for (const [id, orphan] of orphans) keep(id, orphan);
  for (const [id, held] of state.certificates) if (held.view < view) state.certificates.delete(id);
  for (const own of state.proposed.keys()) if (own <= view) state.proposed.delete(own);
  prunePool(state);
  forgetOwnStatements(state);
  const open = new Set(openJobs(state.final));
  for (const { chain } of tree.values())
    if (chain !== null) for (const id of openJobs(chain)) open.add(id);
  for (const id of state.jobs.keys()) if (!open.has(id)) state.jobs.delete(id);
}

/** @see spec/protocol/replica.md R34 */
function prunePool(state: ReplicaState): void {
  const { final, pool, rules } = state;
  pruneTransactions(pool.transactions, final, rules.ledger);
  const cursor = new StateCursor(final.map);
  for (const [id, { signed }] of pool.jobs) {
    const { submitter, nonce, includeByMs } = signed.job;
    if (includeByMs <= final.header.timeMs || cursor.usedNonce(submitter, nonce)) {
      mark('R34');
      removeJob(pool, id);
    }
  }
  // Also drop statements about jobs that none of our chains has. Their seats resend them if needed.
  for (const [id, { signed }] of pool.statements)
    if (isOrdered(cursor, signed) || !state.jobs.has(hex(signed.statement.job)))
      removeStatement(pool, id);
}

/** Stores the jobs that an applied block orders, and starts the duties that it draws. */
export function learn(state: ReplicaState, { items, chain }: TreeEntry): void {
  assert(items !== null && chain !== null, 'what is learned is applied');
  for (const { id, signed } of [...jobsIn(items), ...tasksOf(chain)]) {
    if (state.jobs.has(hex(id))) continue;
    state.jobs.set(hex(id), signed);
    state.effects.push({ kind: 'store-job', signed });
  }
  // A seat that has abstained by gossip can put its commit directly into a block that it proposes.
  if (state.rules.ledger.features.guardedSeats)
    for (const { signed } of statementsIn(items)) checkCommitter(state, signed);
  startDuties(state, chain);
  learnCertificates(state, items);
  if (openJobs(chain).size > 0) startVotings(state, chain, new StateCursor(chain.map).drawn());
}

/** The jobs that the ledger itself has ordered in a block. */
function tasksOf({ map }: ChainState) {
  const cursor = new StateCursor(map);
  return ledgerJobs(cursor, cursor.ordered());
}

/** Those of some jobs that the ledger itself has ordered. Their signatures are zeros. */
export function ledgerJobs(
  cursor: StateCursor,
  ids: readonly Uint8Array[],
): readonly { readonly id: Uint8Array; readonly signed: SignedJob }[] {
  const { task } = machineStore(cursor);
  return ids.flatMap((id) => {
    const job = task(id).get()?.job;
    return job ? [{ id, signed: { job, signature: new Uint8Array(signatureBytes) } }] : [];
  });
}
