/** Requests for missing blocks and certificates: one open request for each. */
import { mark, unreachable } from '../assert.ts';
import { type Hex, hex } from '../bytes.ts';
import { follows } from '../consensus/chain.ts';
import type { Digest } from '../crypto/hash.ts';
import { hasEpochs } from '../ledger/genesis.ts';
import { addTo, dropFirst, firstDue, type ReplicaState, type Wanted } from './state.ts';
import type { SyncRequest } from './wire.ts';

/**
 * Retry intervals after which a request in flight counts as lost: the host may have dropped the
 * response.
 */
const lostRetryCount = 32;

/** The key of a request, which identifies the requested data. */
export function wantKey(request: SyncRequest): string {
  switch (request.kind) {
    case 'block':
      return `block/${hex(request.hash)}`;
    case 'certificates':
      return `certificates/${request.ids.map(hex).join('/')}`;
    case 'final':
      return 'final';
    default:
      return unreachable(request);
  }
}

/** What is known about a missing block. */
export type MissingBlock = {
  /** A view in which the block was referenced. */
  readonly view: number;
  readonly certified: boolean;
  readonly from: string | null;
};

/** Requests a block, with header and body. */
export function wantBlock(
  state: ReplicaState,
  hash: Digest,
  { view, certified, from }: MissingBlock,
): void {
  want(state, { kind: 'block', hash }, { view, certified, about: null, prefer: from });
}

/** Requests the certificates that a proposal references. */
export function wantCertificates(
  state: ReplicaState,
  ids: readonly Uint8Array[],
  { about, view, from }: { about: Hex; view: number; from: string | null },
): void {
  want(state, { kind: 'certificates', ids }, { view, certified: false, about, prefer: from });
}

/** Requests the final blocks above our last one. */
export function wantFinal(state: ReplicaState): void {
  const from = state.finalRef.height + 1;
  const known = state.wanted.get('final');
  if (known?.request.kind === 'final' && known.request.from !== from) state.wanted.delete('final');
  const { view } = state.engine;
  want(state, { kind: 'final', from }, { view, certified: true, about: null, prefer: null });
}

/**
 * Asks once whether any peer has final blocks above ours. If all peers are in a later epoch, we ignore
 * their gossip and would not otherwise learn of those blocks.
 * @see spec/protocol/epochs.md G44
 */
export function askFinal(state: ReplicaState): void {
  if (!hasEpochs(state.rules.ledger) || state.wanted.has('final')) return;
  mark('G44');
  const request = { kind: 'final', from: state.finalRef.height + 1 } as const;
  const { view } = state.engine;
  want(state, request, { view, certified: false, about: null, prefer: null });
}

type Need = Pick<Wanted, 'view' | 'certified' | 'about' | 'prefer'>;

function want(state: ReplicaState, request: SyncRequest, need: Need): void {
  const key = wantKey(request);
  const known = state.wanted.get(key);
  if (known === undefined) {
    const wanted = { request, ...need, out: null, at: state.now };
    state.wanted.set(key, wanted);
    if (need.certified) state.fleeting.delete(key);
    else state.fleeting.add(key);
    schedule(state, key, wanted, state.now);
    return;
  }
  if (!need.certified) return;
  // A quorum has the data, so keep requesting it even if the first peer withholds it.
  known.certified = true;
  known.view = Math.max(known.view, need.view);
  state.fleeting.delete(key);
}

function schedule({ agenda }: ReplicaState, key: string, wanted: Wanted, at: number): void {
  wanted.at = at;
  addTo(agenda, key, at);
}

/**
 * Sends every request that is due, and drops those whose response is no longer needed.
 * @see spec/protocol/replica.md R26, R27, R28
 */
export function askDue(state: ReplicaState): void {
  dropObsolete(state, state.fleeting);
  // Certified data is needed until it is final.
  const { view } = state.finalRef;
  if (view !== state.wantedFromView) dropObsolete(state, state.wanted.keys());
  state.wantedFromView = view;
  for (let due = nextDue(state); due !== null && due.wanted.at <= state.now; due = nextDue(state)) {
    const { key, wanted } = due;
    if (wanted.out !== null) {
      mark('R27');
      state.asked.delete(wanted.out);
    }
    mark('R26');
    wanted.out = state.nextId++;
    schedule(state, key, wanted, state.now + lostRetryCount * state.rules.retryMs);
    state.asked.set(wanted.out, key);
    const { out: id, prefer, request } = wanted;
    wanted.prefer = null;
    state.effects.push({ kind: 'request', id, prefer, request });
  }
}

function dropObsolete(state: ReplicaState, keys: Iterable<string>): void {
  for (const key of keys) {
    const wanted = state.wanted.get(key);
    if (wanted !== undefined && !isObsolete(state, wanted)) continue;
    state.fleeting.delete(key);
    if (wanted === undefined) continue;
    mark('R28');
    if (wanted.out !== null) state.asked.delete(wanted.out);
    state.wanted.delete(key);
  }
}

/** The request that is due first. Stale agenda entries are discarded along the way. */
function nextDue({ agenda, wanted: all }: ReplicaState) {
  for (let first = firstDue(agenda); first !== undefined; first = firstDue(agenda)) {
    const wanted = all.get(first.key);
    if (wanted?.at === first.at) return { key: first.key, wanted };
    dropFirst(agenda);
  }
  return null;
}

/** Makes every request due within one retry interval after the clock was set back. */
export function rescheduleAll(state: ReplicaState, now: number): void {
  const latest = now + state.rules.retryMs;
  for (const [key, wanted] of state.wanted)
    if (wanted.at > latest) schedule(state, key, wanted, latest);
}

function isObsolete(state: ReplicaState, { request, view, certified, about }: Wanted): boolean {
  if (request.kind === 'final') return request.from <= state.finalRef.height;
  if (certified) return view <= state.finalRef.view;
  if (view < state.engine.view) return true;
  const entry = about === null ? undefined : state.tree.get(about);
  return entry !== undefined && follows(state.engine, entry.ref);
}

/** Records that a request returned. It is retried later unless the requested data has arrived. */
export function answered(state: ReplicaState, id: number): Wanted | null {
  const key = state.asked.get(id);
  state.asked.delete(id);
  const wanted = key === undefined ? undefined : state.wanted.get(key);
  if (wanted === undefined || wanted.out !== id) return null;
  wanted.out = null;
  if (wanted.request.kind === 'final' && !wanted.certified) {
    state.wanted.delete(key!);
    return wanted;
  }
  schedule(state, key!, wanted, state.now + state.rules.retryMs);
  return wanted;
}

/** When the next request is due. */
export function nextAskAt(state: ReplicaState): number | null {
  return nextDue(state)?.wanted.at ?? null;
}
