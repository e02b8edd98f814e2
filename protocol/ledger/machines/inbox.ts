/** A machine's inbox: where its waiting batches are stored, and in which order they run. */
import { mark } from '../../assert.ts';
import { byteText, sameBytes } from '../../bytes.ts';
import { turnBatchCountMax } from '../../machine/turn.ts';
import {
  changeMachine,
  inboxCountMax,
  inboxPageCount,
  type MachineLedger,
  type MachineRecord,
  type MachineStore,
  type WaitingBatch,
} from './store.ts';

/**
 * Upgrades come first, then batches by priority for up to half a turn, then the rest in round-robin
 * order by sender. A batch never overtakes an earlier batch from the same sender.
 * @see spec/protocol/machine.md U18
 */
export function inTurnOrder(inbox: readonly WaitingBatch[]): readonly WaitingBatch[] {
  mark('U18');
  const last = new Map<string, { readonly rank: number; readonly priority: number }>();
  const fair = inbox
    .filter(({ isUpgrade }) => !isUpgrade)
    .map((waiting) => {
      const before = last.get(byteText(waiting.from)) ?? { rank: 0, priority: waiting.priority };
      const own = { rank: before.rank + 1, priority: Math.min(before.priority, waiting.priority) };
      last.set(byteText(waiting.from), own);
      return { waiting, ...own };
    })
    .sort((a, b) => a.rank - b.rank);
  const urgent = fair
    .filter(({ priority }) => priority > 0)
    .sort((a, b) => b.priority - a.priority)
    .slice(0, turnBatchCountMax / 2);
  const ordered = [...new Set([...urgent, ...fair])].map(({ waiting }) => waiting);
  return [...inbox.filter(({ isUpgrade }) => isUpgrade), ...ordered];
}

export function waitingCount({ inbox, waiting = 0 }: MachineRecord): number {
  return inbox.length + waiting;
}

/** The waiting batches in order of arrival, including the batches of the running turn. */
export function waitingAt(store: MachineStore, address: Uint8Array): readonly WaitingBatch[] {
  const { inbox, waiting = 0 } = store.machine(address).get()!;
  const all = [...inbox];
  for (let page = 0; page * inboxPageCount < waiting; page++)
    all.push(...store.inbox(address, page).get()!);
  return all;
}

/** Slots reserved for senders that have none yet, and how many of those are for upgrades and priority. */
const firstPlaceCount = 512;
const urgentPlaceCount = 64;

/**
 * Whether a paged inbox accepts a batch. No sender gets more slots than remain free for others.
 * @see spec/protocol/machine.md F30
 */
export function hasPlaceFor(
  store: MachineStore,
  address: Uint8Array,
  { from, priority, isUpgrade }: Omit<WaitingBatch, 'batch'>,
): boolean {
  mark('F30');
  const count = waitingCount(store.machine(address).get()!);
  const shared = inboxCountMax - firstPlaceCount - count;
  if (count < shared) return true;
  if (count >= inboxCountMax - (isUpgrade || priority > 0 ? 0 : urgentPlaceCount)) return false;
  let own = 0;
  for (const waiting of waitingAt(store, address)) if (sameBytes(waiting.from, from)) own++;
  return own === 0 || own < shared || isUpgrade;
}

export function addWaiting(ledger: MachineLedger, address: Uint8Array, batch: WaitingBatch): void {
  const { waiting = 0 } = ledger.machine(address).get()!;
  const page = ledger.inbox(address, Math.floor(waiting / inboxPageCount));
  page.set([...(page.get() ?? []), batch]);
  changeMachine(ledger, address, { waiting: waiting + 1 });
}

/** Removes batches from an inbox, and rewrites the remaining batches as pages. */
export function removeWaiting(
  ledger: MachineLedger,
  address: Uint8Array,
  batches: ReadonlySet<number>,
): void {
  const before = waitingAt(ledger, address);
  const left = before.filter(({ batch }) => !batches.has(batch));
  for (let first = 0; first < before.length; first += inboxPageCount) {
    const page = left.slice(first, first + inboxPageCount);
    ledger.inbox(address, first / inboxPageCount).set(page.length > 0 ? page : null);
  }
  changeMachine(ledger, address, { inbox: [], waiting: left.length });
}
