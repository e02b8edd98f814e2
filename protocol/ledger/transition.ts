/**
 * Applies a block to the state atomically.
 *
 * - The *state* is a map whose root is recorded in the block's header. `state.ts` reads and changes
 *   it.
 * - An *item* is a signed job, a signed transaction, or a statement of a seat about its lane. Items
 *   take effect in the order in which they appear in the block.
 * - A *module* (`modules.ts`) has the rules for one part of the state, such as jobs or accounts.
 *
 * Each block goes through three phases, in which every module takes part:
 *
 * 1. *begin*: this block's beacon draws the lanes of the jobs in the parent block, and the next waves
 *    of open lanes (`jobs/jobs.ts`).
 * 2. *order*: the items are checked and applied one by one (`jobs/order.ts`).
 * 3. *end*: lanes are closed, finished jobs are settled and paid (`jobs/end.ts`).
 *
 * A leader calls `draftBlock` to make a block, which leaves out any item that is refused. `applyBlock`
 * checks another seat's block, and refuses the whole block if any item is refused.
 *
 * From rules 4, all of this work has a weight, and a block's total weight is limited (`weight.ts`).
 *
 * The folders are layers, from low to high: `epochs/` and `tasks/`, `jobs/`, `machines/` and `tables/`,
 * `accounts/`, and `legacy/` for what only rules 1 to 3 run.
 *
 * The rules are in spec/protocol/ledger.md and weights.md.
 */

import { code, mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { leaderOf } from '../consensus/seats.ts';
import { frontierRoot } from '../merkle/list.ts';
import { mapRoot, type StateMap } from '../merkle/map.ts';
import { blockBytesMax, blockItemCountMax } from '../params.ts';
import { beaconInput, nextBeacon } from '../sampling/beacon.ts';
import { featuresOf, isKnownVersion, versionAt, versionField } from '../versions.ts';
import { type BlockItem, blockItemCodec, decodeBody, type ItemOf, itemsRoot } from './block.ts';
import { type ChainState, childHistory, inVersion, type LedgerRules } from './chain.ts';
import type { BlockContext } from './context.ts';
import { isClosed, rulesOnParent } from './epochs/epoch-change.ts';
import { migrate, switchedRules } from './epochs/switch.ts';
import type { LedgerEvent } from './events.ts';
import { type Header, headerHash } from './header.ts';
import { refusalOf, unlessFault } from './item-fault.ts';
import { lackOfBlockRoom, withinWeight } from './item-weight.ts';
import type { EndedJob } from './jobs/end.ts';
import { voidLegacyJobs } from './legacy/jobs.ts';
import { indexEarlierTimers } from './machines/timers.ts';
import { ledgerModules, orderItem } from './modules.ts';
import { StateCursor } from './state.ts';
import { allowsJump, skipTime } from './time-jump.ts';

/** The part of a header that a leader chooses or proves; the rest follows from the items. */
export type BlockSeal = {
  readonly view: number;
  readonly proposer: number;
  readonly timeMs: number;
  readonly beacon: Uint8Array;
  readonly vrfProof: Uint8Array;
};

/** What a block produces besides its state. */
type BlockOutput = { readonly ended: readonly EndedJob[]; readonly events: readonly LedgerEvent[] };

/** The result of {@link applyBlock}: the new chain state, or the code of the rejection. */
export type Applied =
  | ({ readonly ok: true; readonly chain: ChainState } & BlockOutput)
  | { readonly ok: false; readonly code: string };

/**
 * Applies a received block: every rule is checked, the state root recomputed.
 * @param vouched - A quorum has voted for this block or a descendant. The beacon check, by far the
 *   most expensive, is then skipped, because the honest voters have already done it.
 * @see spec/protocol/ledger.md L5 to L16
 */
export function applyBlock(
  parent: ChainState,
  header: Header,
  items: readonly Uint8Array[],
  given: LedgerRules,
  vouched = false,
): Applied {
  const rules = rulesOnParent(parent, header.epoch, given);
  if (rules === null) return refused('L5', 'BLOCK_NOT_A_CHILD');
  const wrong =
    headerFault(parent, header, rules) ??
    (vouched ? null : beaconFault(parent.header, header, rules));
  if (wrong !== null) return { ok: false, code: wrong };
  if (!isKnownVersion(versionAt(header, rules.genesis)))
    return refused('F5', 'BLOCK_RULES_UNKNOWN');
  if (!bodyFits(items)) return refused('L10', 'BLOCK_FULL');
  if (!sameBytes(itemsRoot(items), header.itemsRoot)) return refused('L11', 'BLOCK_ITEMS_ROOT');
  if (isOverrun(parent, rules)) return applyOverrun(parent, header, items);
  const body = decodeBody(items);
  const own = body[0]?.kind === 'switch' ? switchedRules(parent, body[0], rules) : rules;
  if (typeof own === 'string') return { ok: false, code: own };
  if (header.version !== versionField(own.version).version) return refused('F4', 'BLOCK_RULES');
  return blamingItems((isCareful) => {
    const work = beginBlock(parent, header, own, isCareful);
    return applyItems(work, parent, header, own === rules ? body : body.slice(1));
  });
}

/**
 * Entries are encoded once, at the end of a block, where an encoding failure cannot be attributed to
 * an item. A block that fails is therefore run a second time, encoding each item's entries right away.
 */
function blamingItems<T>(make: (isCareful: boolean) => T): T {
  return unlessFault(
    () => make(false),
    () => make(true),
  );
}

function applyItems(
  work: BlockWork,
  parent: ChainState,
  header: Header,
  items: readonly (BlockItem | null)[],
): Applied {
  for (const item of items) {
    if (item === null) return refused('L12', 'BLOCK_ITEM_MALFORMED');
    const code = work.order(item);
    if (code !== null) return refused('L13', code);
  }
  const { map, ended, events } = work.end();
  if (!sameBytes(mapRoot(map), header.stateRoot)) return refused('L15', 'BLOCK_STATE_ROOT');
  mark('L16');
  const hash = headerHash(header);
  return { ok: true, chain: { header, hash, map, history: childHistory(parent) }, ended, events };
}

/**
 * Whether a block only helps to finalize the end of its epoch. Such a block orders nothing and is not
 * part of the chain: the first block of the next epoch has the closing block as its parent.
 */
export function isOverrun(parent: ChainState, { epoch }: LedgerRules): boolean {
  return epoch === parent.header.epoch && isClosed(parent);
}

/** @see spec/protocol/epochs.md G17 */
function applyOverrun(parent: ChainState, header: Header, items: readonly Uint8Array[]): Applied {
  const { map } = parent;
  if (items.length > 0 || !sameBytes(mapRoot(map), header.stateRoot))
    return refused('G17', 'BLOCK_AFTER_EPOCH');
  if (header.version !== parent.header.version) return refused('F4', 'BLOCK_RULES');
  const chain = { header, hash: headerHash(header), map, history: childHistory(parent) };
  return { ok: true, chain, ended: [], events: [] };
}

function headerFault(parent: ChainState, header: Header, rules: LedgerRules): string | null {
  const { header: above } = parent;
  const { stepMinMs, stepMaxMs } = rules.genesis.parameters;
  if (
    !sameBytes(header.network, rules.network) ||
    header.height !== above.height + 1 ||
    header.view <= above.view ||
    !sameBytes(header.parent, parent.hash) ||
    !sameBytes(header.seatSetHash, rules.seatSet) ||
    !sameBytes(header.historyRoot, frontierRoot(childHistory(parent)))
  )
    return code('L5', 'BLOCK_NOT_A_CHILD');
  const step = header.timeMs - above.timeMs;
  const isTooLong = step > stepMaxMs && !allowsJump(parent, header.timeMs, rules);
  if (step < stepMinMs || isTooLong) return code('L6', 'BLOCK_TIME');
  const leader = leaderOf({
    network: rules.network,
    leaderSeed: rules.leaderSeed,
    epoch: header.epoch,
    view: header.view,
    seats: rules.seats.length,
  });
  return header.proposer === leader ? null : code('L7', 'BLOCK_PROPOSER');
}

function beaconFault(above: Header, header: Header, rules: LedgerRules): string | null {
  const input = beaconInput(above.beacon, header.epoch, header.view);
  const { vrfPublicKey } = rules.seats[header.proposer]!;
  const output = rules.suite.vrfVerify(vrfPublicKey, input, header.vrfProof);
  if (output === null) return code('L8', 'BLOCK_VRF');
  const { epoch, view } = header;
  const beacon = nextBeacon({ parentBeacon: above.beacon, epoch, view, output });
  if (!sameBytes(beacon, header.beacon)) return code('L9', 'BLOCK_BEACON');
  return null;
}

/** The maximum framing overhead of a body, and of each item, in bytes. */
const bodyFrameBytes = 1_024;
const itemFrameBytes = 8;

/** The size of a body for the purpose of limits. It is never less than its size on the wire. */
function bodyBytes(items: readonly Uint8Array[]): number {
  return items.reduce((sum, { length }) => sum + length + itemFrameBytes, bodyFrameBytes);
}

function bodyFits(items: readonly Uint8Array[]): boolean {
  return items.length <= blockItemCountMax && bodyBytes(items) <= blockBytesMax;
}

/** A block that is being made or checked. */
type BlockWork = {
  /** Orders one item. Returns null, or the code of a refusal, which leaves the state as it was. */
  readonly order: (item: BlockItem) => string | null;
  readonly lackOfRoom: (item: ItemOf<'transaction'>) => string | null;
  /** The cursor's `work` count so far. */
  readonly spent: () => number;
  readonly end: () => { readonly map: StateMap } & BlockOutput;
};

function beginBlock(
  parent: ChainState,
  seal: BlockSeal & { readonly height: number },
  rules: LedgerRules,
  isCareful: boolean,
): BlockWork {
  const cursor = new StateCursor(parent.map);
  cursor.isCareful = isCareful;
  const { header } = parent;
  const parentVersion = versionAt(header, rules.genesis);
  if (rules.version !== parentVersion) migrate(cursor, rules);
  const leavesRules1 = rules.features.hiddenLanes && !featuresOf(parentVersion).hiddenLanes;
  const voided = leavesRules1 ? voidLegacyJobs(cursor, seal.height) : [];
  if (rules.features.timeJumps) indexEarlierTimers(cursor, !featuresOf(parentVersion).timeJumps);
  const parentRunningMs = cursor.runningMs(header.timeMs);
  skipTime(cursor, seal.timeMs - header.timeMs, rules);
  mark('L17');
  const { height, view, timeMs, proposer } = header;
  const above = { hash: parent.hash, height, view, timeMs };
  cursor.setRecent({ ...above, proposer });
  const block: BlockContext = {
    ...seal,
    version: rules.version,
    runningMs: cursor.runningMs(seal.timeMs),
    parent: { ...above, beacon: header.beacon, runningMs: parentRunningMs },
  };
  const modules = ledgerModules(rules);
  for (const { begin } of modules) begin?.(cursor, block, rules);
  return {
    lackOfRoom: (item) => lackOfBlockRoom(cursor, item),
    spent: () => cursor.work,
    order: (item) =>
      refusalOf(() =>
        withinWeight(cursor, item, rules, () =>
          cursor.attempt(() => {
            const refusal = orderItem(cursor, item, block, rules);
            if (isCareful && refusal === null) cursor.encodeAttempt();
            return refusal;
          }),
        ),
      ),
    end: () => {
      const ended: EndedJob[] = [...voided];
      for (const { endJobs, end } of modules) {
        ended.push(...(endJobs?.(cursor, block, rules) ?? []));
        end?.(cursor, block, rules, ended);
      }
      return { map: cursor.finish(), ended, events: cursor.events };
    },
  };
}

/** The work of a block that orders nothing and changes nothing. */
function idle({ map }: ChainState): BlockWork {
  return {
    order: () => 'BLOCK_AFTER_EPOCH',
    lackOfRoom: () => null,
    spent: () => 0,
    end: () => ({ map, ended: [], events: [] }),
  };
}

/** A block made by its leader: as many of the offered items as fit and are valid, in order. */
export type Draft = BlockOutput & {
  readonly header: Header;
  readonly items: readonly Uint8Array[];
  readonly chain: ChainState;
  /** Offered items that were refused, and why. */
  readonly left: readonly { readonly item: BlockItem; readonly code: string }[];
};

/**
 * Makes a block from the items that a pool offers, leaving out those that are refused. If the first
 * item is a valid switch certificate, the block uses the new rules.
 * @param workMax - Once transactions, including failed ones, have used this much work, the remaining
 *   transactions are left out.
 * @see spec/protocol/ledger.md L41, L42
 */
export function draftBlock(
  parent: ChainState,
  seal: BlockSeal,
  offered: readonly BlockItem[],
  given: LedgerRules,
  workMax: number = Number.MAX_SAFE_INTEGER,
): Draft {
  const before = inVersion(given, versionAt(parent.header, given.genesis));
  const [first] = isOverrun(parent, before) ? [] : offered;
  const switched = first?.kind === 'switch' ? switchedRules(parent, first, before) : before;
  const rules = typeof switched === 'string' ? before : switched;
  return blamingItems((isCareful) => draftItems(parent, seal, offered, rules, workMax, isCareful));
}

function draftItems(
  parent: ChainState,
  seal: BlockSeal,
  offered: readonly BlockItem[],
  rules: LedgerRules,
  workMax: number,
  isCareful: boolean,
): Draft {
  const height = parent.header.height + 1;
  const isAfter = isOverrun(parent, rules);
  const work = isAfter ? idle(parent) : beginBlock(parent, { ...seal, height }, rules, isCareful);
  const isSwitch = rules.version !== versionAt(parent.header, rules.genesis);
  const items = isSwitch ? [blockItemCodec.encode(offered[0]!)] : [];
  const left: { item: BlockItem; code: string }[] = [];
  let bytes = bodyBytes(items);
  let workLeft = workMax;
  for (const item of isAfter ? [] : offered.slice(items.length)) {
    const isTransaction = item.kind === 'transaction';
    const lack = isTransaction ? work.lackOfRoom(item) : null;
    if (lack !== null) {
      left.push({ item, code: code('L42', lack) });
      continue;
    }
    const encoded = isTransaction && workLeft <= 0 ? null : blockItemCodec.encode(item);
    const size = (encoded?.length ?? 0) + itemFrameBytes;
    if (encoded === null || items.length >= blockItemCountMax || bytes + size > blockBytesMax) {
      left.push({ item, code: code('L41', 'BLOCK_FULL') });
      continue;
    }
    const before = work.spent();
    const fault = work.order(item);
    if (isTransaction) workLeft -= work.spent() - before;
    if (fault === null) {
      items.push(encoded);
      bytes += size;
    } else left.push({ item, code: code('L42', fault) });
  }
  const { map, ended, events } = work.end();
  const history = childHistory(parent);
  const header: Header = {
    network: rules.network,
    epoch: rules.epoch,
    height,
    parent: parent.hash,
    itemsRoot: itemsRoot(items),
    historyRoot: frontierRoot(history),
    seatSetHash: rules.seatSet,
    stateRoot: mapRoot(map),
    ...seal,
    ...versionField(rules.version),
  };
  return {
    header,
    items,
    chain: { header, hash: headerHash(header), map, history },
    ended,
    events,
    left,
  };
}

function refused(line: string, name: string): Applied {
  mark(line);
  return { ok: false, code: name };
}
