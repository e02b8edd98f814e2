/** The tree of blocks above the last final one: headers, bodies and applied chains. */
import { mark } from '../assert.ts';
import { type Hex, hex, sameBytes, unhex } from '../bytes.ts';
import type { BlockRef } from '../consensus/message.ts';
import { blocksKeptMax, named, windowViews } from '../consensus/state.ts';
import type { Digest } from '../crypto/hash.ts';
import { itemsRoot } from '../ledger/block.ts';
import type { ChainState } from '../ledger/chain.ts';
import { type Header, headerHash } from '../ledger/header.ts';
import { applyBlock, type Draft } from '../ledger/transition.ts';
import { hasBacklog, openJobs } from './block-content.ts';
import { type MissingBlock, wantBlock } from './block-requests.ts';
import type { Orphan, ReplicaState, TreeEntry } from './state.ts';
import type { SealedBlock } from './wire.ts';

// The same header can arrive many times in announcements and responses, so its hash is cached.
const ids = new WeakMap<Header, Hex>();

/** The id of a block, as a key. */
export function blockId(header: Header): Hex {
  let id = ids.get(header);
  if (id === undefined) {
    id = hex(headerHash(header));
    ids.set(header, id);
  }
  return id;
}

/** A block as consensus sees it. */
export function blockRef(header: Header, id: Hex, parentView: number): BlockRef {
  const { view, height, proposer, timeMs } = header;
  return { id, view, height, parent: hex(header.parent), parentView, proposer, time: timeMs };
}

/** The chain at a block that is final or applied; null otherwise. */
export function chainAt(state: ReplicaState, id: Hex): ChainState | null {
  if (id === state.finalRef.id) return state.final;
  return state.tree.get(id)?.chain ?? null;
}

function viewOf(state: ReplicaState, id: Hex): number | null {
  if (id === state.finalRef.id) return state.finalRef.view;
  return state.tree.get(id)?.header.view ?? null;
}

/** A received header with its leader's signature, perhaps with the body. */
export type ReceivedHeader = {
  readonly header: Header;
  readonly signature: Uint8Array;
  readonly rests: readonly Uint8Array[];
  readonly items: readonly Uint8Array[] | null;
  readonly from: string | null;
  /** It arrived in a complete range from our final block up to a block with a Final certificate. */
  readonly vouched?: boolean;
  /** Whether a certificate, or our own disk, vouches for it. */
  readonly sure: boolean;
};

/**
 * Adds a received header. Returns the entries that must be reported to the engine, parents first.
 * @see spec/protocol/replica.md R12 to R17
 */
export function takeBlock(state: ReplicaState, arrival: ReceivedHeader): readonly TreeEntry[] {
  const { header } = arrival;
  const isPast = header.height <= state.finalRef.height || header.view <= state.finalRef.view;
  // Gossip is validated before it is queued, so the epoch may have changed since then.
  if (isPast || header.epoch !== state.rules.ledger.epoch) {
    mark('R12');
    return [];
  }
  const id = blockId(header);
  const known = state.tree.get(id) ?? state.orphans.get(id);
  if (known !== undefined) {
    mark('R13');
    takeBody(state, id, known, arrival.items);
    return [];
  }
  const { view } = header;
  const isSought = state.wanted.get(`block/${id}`)?.certified === true;
  const sure =
    arrival.sure || isSought || named(state.engine, id, view) || state.certified?.id === id;
  if (!sure) {
    const others = state.unsure.get(view) ?? [];
    const farthest = state.engine.view + windowViews(state.rules.engine.seats);
    if (others.length >= blocksKeptMax || view > farthest) {
      mark('R14');
      return [];
    }
    state.unsure.set(view, [...others, id]);
  }
  const { vouched = false } = arrival;
  const parent = hex(header.parent);
  const lowest = header.height;
  const orphan = { ...arrival, sure, vouched, id, parent, below: parent, lowest, items: null };
  return place(state, orphan, arrival.items);
}

/** Attaches a new header to its parent, and then attaches the orphans that were waiting for it. */
function place(
  state: ReplicaState,
  orphan: Orphan,
  items: readonly Uint8Array[] | null,
): readonly TreeEntry[] {
  const parentView = viewOf(state, orphan.parent);
  if (parentView === null) {
    keepOrphan(state, orphan, items);
    return [];
  }
  if (orphan.sure) wantParent(state, orphan);
  const placed = [enter(state, orphan, parentView, items)];
  for (const entry of placed) {
    const children = state.waiting.get(entry.ref.id) ?? [];
    state.waiting.delete(entry.ref.id);
    for (const child of children) {
      state.orphans.delete(child.id);
      placed.push(enter(state, child, entry.ref.view, child.items));
    }
  }
  return placed;
}

/** When a block of the tree, or else the last final block, has arrived. */
export function arrivedMs(state: ReplicaState, id: Hex): number {
  return state.tree.get(id)?.arrivedMs ?? state.finalArrivedMs;
}

function arrivalOf(state: ReplicaState, parent: Hex): Pick<TreeEntry, 'arrivedMs' | 'intervalMs'> {
  return { arrivedMs: state.now, intervalMs: state.now - arrivedMs(state, parent) };
}

function enter(
  state: ReplicaState,
  { id, parent: _parent, below: _below, lowest: _lowest, ...announced }: Orphan,
  parentView: number,
  items: readonly Uint8Array[] | null,
): TreeEntry {
  mark('R16');
  const { header } = announced;
  const ref = blockRef(header, id, parentView);
  const fresh = {
    chain: null,
    ended: [],
    events: [],
    fault: null,
    validated: false,
  };
  const entry: TreeEntry = { ...announced, ref, ...arrivalOf(state, ref.parent), ...fresh };
  state.tree.set(id, entry);
  state.unsettled.set(id, entry);
  takeBody(state, id, entry, items);
  if (entry.items === null) wantBody(state, entry);
  return entry;
}

function keepOrphan(
  state: ReplicaState,
  orphan: Orphan,
  items: readonly Uint8Array[] | null,
): void {
  const { header, id } = orphan;
  // At this height its parent would have to be our final block, and it is not.
  if (header.height <= state.finalRef.height + 1) return;
  mark('R15');
  addOrphan(state, orphan);
  takeBody(state, id, orphan, items);
  wantParent(state, orphan);
}

function addOrphan({ orphans, waiting }: ReplicaState, orphan: Orphan): void {
  const { id, parent } = orphan;
  orphans.set(id, orphan);
  const others = waiting.get(parent);
  if (others === undefined) waiting.set(parent, [orphan]);
  else others.push(orphan);
}

/** Drops the orphans that do not satisfy `keeps`. */
export function dropOrphans(state: ReplicaState, keeps: (orphan: Orphan) => boolean): void {
  const { orphans, waiting } = state;
  const kept = [...orphans.values()].filter(keeps);
  if (kept.length === orphans.size) return;
  orphans.clear();
  waiting.clear();
  for (const orphan of kept) {
    // Reset the shortcut, since it may have passed through an orphan that was dropped.
    orphan.below = orphan.parent;
    orphan.lowest = orphan.header.height;
    addOrphan(state, orphan);
  }
}

/** Removes a block from the tree. */
export function dropBlock({ tree, unsettled, working }: ReplicaState, id: Hex): void {
  tree.delete(id);
  unsettled.delete(id);
  working.delete(id);
}

/**
 * The highest missing ancestor of an orphan, and the height of that ancestor's child. Every orphan on
 * the path caches the result, so that the next lookup is immediate.
 */
export function missingBelow(
  { orphans }: ReplicaState,
  orphan: Orphan,
): { readonly id: Hex; readonly childHeight: number } {
  const way: Orphan[] = [orphan];
  let last = orphan;
  for (let next = orphans.get(last.below); next !== undefined; next = orphans.get(last.below)) {
    way.push(next);
    last = next;
  }
  for (const one of way) {
    one.below = last.below;
    one.lowest = last.lowest;
  }
  return { id: last.below, childHeight: last.lowest };
}

/** Whether a view is the current or the next one, so that its proposals may be voted on soon. */
export function isNear(state: ReplicaState, view: number): boolean {
  return view >= state.engine.view && view <= state.engine.view + 1;
}

function wantBody(state: ReplicaState, { header, ref, from, sure }: TreeEntry): void {
  if (sure || isNear(state, header.view))
    wantBlock(state, unhex(ref.id) as Digest, { view: header.view, certified: sure, from });
}

function wantParent(state: ReplicaState, { header, parent, from, sure }: Orphan): void {
  const { view } = header;
  if (sure) wantChain(state, parent, { view, from });
  else if (isNear(state, view) && !state.orphans.has(parent))
    wantBlock(state, header.parent as Digest, { view, certified: false, from });
}

/**
 * Marks a certified block and its ancestors as sure, and requests their missing bodies and the highest
 * missing block. An orphan's body is requested when the orphan enters the tree.
 */
export function wantChain(
  state: ReplicaState,
  top: Hex,
  need: Omit<MissingBlock, 'certified'>,
): void {
  for (let id = top; id !== state.finalRef.id; ) {
    const entry = state.tree.get(id);
    const held = entry ?? state.orphans.get(id);
    if (held?.sure) return;
    if (held === undefined || entry?.items === null)
      wantBlock(state, unhex(id) as Digest, { ...need, certified: true });
    if (held === undefined) return;
    held.sure = true;
    id = hex(held.header.parent);
  }
}

/**
 * Requests the missing bodies and parents of headers that arrived early, once their view is near.
 * @see spec/protocol/replica.md R22
 */
export function wantReached(state: ReplicaState): void {
  const { view } = state.engine;
  if (state.reachedView === view) return;
  state.reachedView = view;
  mark('R22');
  // Certified blocks were already requested when they arrived.
  for (const near of [view, view + 1])
    for (const id of state.unsure.get(near) ?? []) {
      const entry = state.tree.get(id);
      const orphan = state.orphans.get(id);
      if (entry !== undefined && entry.items === null) wantBody(state, entry);
      if (orphan !== undefined) wantParent(state, orphan);
    }
}

const emptyBody: readonly Uint8Array[] = [];
const emptyRoot = itemsRoot(emptyBody);

function takeBody(
  state: ReplicaState,
  id: Hex,
  holder: TreeEntry | Orphan,
  given: readonly Uint8Array[] | null,
): void {
  // An empty body is recognized by its root and need not be requested.
  const items = given ?? (sameBytes(holder.header.itemsRoot, emptyRoot) ? emptyBody : null);
  if (items === null) return;
  // A body that does not match the header proves nothing about the block, so it is requested again.
  if (holder.items === null && sameBytes(itemsRoot(items), holder.header.itemsRoot)) {
    mark('R17');
    holder.items = items;
  }
  if (holder.items !== null) state.wanted.delete(`block/${id}`);
}

/**
 * Applies every block whose parent is applied, and returns those that have become valid and also pass
 * the clock check. A block with a future timestamp is held, not rejected.
 * @see spec/protocol/replica.md R18 to R20
 */
export function applyReady(state: ReplicaState): readonly TreeEntry[] {
  const valid: TreeEntry[] = [];
  const slack = state.rules.ledger.genesis.parameters.clockSlackMs;
  // Parents come before their children, so one pass is enough.
  for (const [id, entry] of state.unsettled) {
    if (entry.chain === null) apply(state, entry);
    if (entry.fault !== null) state.unsettled.delete(id);
    if (entry.chain === null) continue;
    if (entry.header.timeMs > state.now + slack) {
      mark('R19');
      continue;
    }
    if (!parentValidated(state, entry)) continue;
    mark('R20');
    entry.validated = true;
    state.unsettled.delete(id);
    valid.push(entry);
  }
  return valid;
}

function apply(state: ReplicaState, entry: TreeEntry): void {
  if (entry.fault !== null || entry.items === null) return;
  const parent = chainAt(state, entry.ref.parent);
  if (parent === null) return;
  const { header, items, vouched } = entry;
  if (vouched) mark('R70');
  const applied = applyBlock(parent, header, items, state.rules.ledger, vouched);
  if (applied.ok) {
    entry.chain = applied.chain;
    entry.ended = applied.ended;
    entry.events = applied.events;
    noteWork(state, entry.ref.id, applied.chain);
    return;
  }
  mark('R18');
  entry.fault = applied.code;
  const notice = {
    kind: 'block-refused',
    height: entry.header.height,
    code: applied.code,
  } as const;
  state.effects.push({ kind: 'notice', notice });
}

function noteWork({ working }: ReplicaState, id: Hex, chain: ChainState): void {
  if (openJobs(chain).size > 0 || hasBacklog(chain)) working.add(id);
}

function parentValidated(state: ReplicaState, { ref }: TreeEntry): boolean {
  if (ref.parent === state.finalRef.id) return true;
  return state.tree.get(ref.parent)?.validated ?? false;
}

/** Adds a block that we made ourselves. */
export function addOwnBlock(
  state: ReplicaState,
  block: SealedBlock,
  rests: readonly Uint8Array[],
  { chain, ended, events }: Draft,
  parentView: number,
): TreeEntry {
  const ref = blockRef(block.header, hex(chain.hash), parentView);
  const entry: TreeEntry = {
    ...block,
    ref,
    ...arrivalOf(state, ref.parent),
    rests,
    from: null,
    sure: true,
    vouched: false,
    chain,
    ended,
    events,
    fault: null,
    validated: true,
  };
  state.tree.set(entry.ref.id, entry);
  noteWork(state, entry.ref.id, chain);
  return entry;
}

/** When a held block's timestamp will be close enough to the clock; null if no block is held. */
export function nextHeldAt(state: ReplicaState): number | null {
  const slack = state.rules.ledger.genesis.parameters.clockSlackMs;
  let at: number | null = null;
  for (const { chain, header } of state.unsettled.values())
    if (chain !== null && header.timeMs > state.now + slack)
      at = Math.min(at ?? header.timeMs - slack, header.timeMs - slack);
  return at;
}
