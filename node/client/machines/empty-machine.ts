/** Deletes a machine and all its entries, with one message for each small group of entries. */
import { deletedKeyCountMax } from '../../../protocol/ledger/machines/built-in.ts';
import { valueCapabilityCountMax } from '../../../protocol/machine/value.ts';
import type { EntryView } from '../../api-schema/schemas.ts';
import { awakeTimer, poll } from '../../base/async.ts';
import { MachineError } from '../../program/machine.ts';
import type { Client } from '../http/http.ts';
import { packed } from './outbox.ts';

/** Longer than a turn that takes twelve waves. */
const turnMsMax = 240_000;
const pauseMs = 200;
/** Number of entries that are deleted concurrently. */
const pageCount = 512;

type Deletion = {
  readonly done: boolean;
  readonly capabilities?: readonly { readonly $capability: string }[];
};

/**
 * @param remove - Sends `delete` with the given keys and returns the machine's answer.
 * @returns The names of the capabilities that came with the answers.
 */
export async function emptyMachine(
  { node, signal }: { readonly node: Client; readonly signal: AbortSignal },
  machine: Uint8Array,
  remove: (keys: readonly string[]) => Promise<unknown>,
): Promise<readonly string[]> {
  const kept: string[] = [];
  const removed = async (keys: readonly string[]): Promise<boolean> => {
    const { done, capabilities = [] } = (await remove(keys)) as Deletion;
    kept.push(...capabilities.map(({ $capability }) => $capability));
    return done;
  };
  if (!(await removed([]))) {
    // Polls with reads, because each message costs a fee and the node could claim forever that a turn runs.
    const timer = awakeTimer(turnMsMax);
    const check = async (): Promise<true | undefined> =>
      timer.isOver() || (await node.machine(machine, { signal })).turn === null || undefined;
    await poll(check, { intervalMs: pauseMs, signal }).finally(timer.clear);
    if (!(await removed([]))) throw new MachineError('MACHINE_BUSY', 'its last turn has not ended');
  }
  for (let cursor: string | null = ''; cursor !== null; ) {
    const page = await node.entries(machine, { cursor, limit: pageCount, signal });
    await Promise.all(groupsOf(page.data).map(removed));
    cursor = page.next;
  }
  return kept;
}

/** Groups the keys of entries so that the capabilities of each group fit into one answer. */
function groupsOf(entries: readonly EntryView[]): readonly (readonly string[])[] {
  const heldCount = ({ capabilities }: EntryView): number =>
    capabilities.filter(({ use }) => use !== 'many').length;
  const groups = packed(entries, deletedKeyCountMax, valueCapabilityCountMax, heldCount);
  return groups.map((group) => group.map(({ key }) => key));
}
