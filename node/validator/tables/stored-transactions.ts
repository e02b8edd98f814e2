/** Runs a group's transactions in a sandbox that reads the rows from this node's files. */
import { assert, mark } from '../../../protocol/assert.ts';
import type { PartRun, TransactRequest, WrittenRow } from '../../../protocol/table/host.ts';
import type { RowWrite } from '../../../protocol/table/transact/sequence.ts';
import type { TrieView } from '../../../protocol/table/trie/view.ts';
import type {
  Executor,
  HostRows,
  TransactOutcome,
  TransactResult,
  VersionFiles,
} from '../../base/interfaces.ts';
import { runOrderOrPart } from '../../program/transact-host.ts';
import { kernelPath } from '../../sandbox/trie/kernel.ts';
import { filesOfView } from './trie/store/versions.ts';

/** Changes are encoded without a pause, so an answer ends after this many characters. */
const answerLengthMax = 256 * 1024;

let lastGroupId = 0;

/** An earlier change has the row's latest value too, which is all that the sandbox needs. */
function changesFrom(changed: readonly WrittenRow[], index: number): readonly RowWrite[] {
  const changes: RowWrite[] = [];
  for (let at = index, length = 0; at < changed.length && length < answerLengthMax; at++) {
    const { key, value } = changed[at]!;
    changes.push([key, value]);
    length += key.length + value.length;
  }
  return changes;
}

function noRead(): never {
  assert(false, 'a sandbox with the files asks for no row');
}

const noReads: Omit<HostRows, 'write'> = {
  rows: noRead,
  range: noRead,
  rangeInSlices: noRead,
  load: noRead,
};

/**
 * For the orders and parts of one group, or the slices of one scan. `transact` resolves to null, without any effect, if this node must
 * answer the reads: because it lacks rows, or because the sandbox has failed to read them.
 * @see spec/protocol/storage.md B46
 */
export function storedTransactions(executor: Executor, signal: AbortSignal) {
  let groupId = 0;
  let lastView: TrieView | null = null;
  let files: VersionFiles | null = null;
  // A scan replaces its view from time to time, so that the sandbox can forget the rows that it has read.
  const filesOf = (view: TrieView): VersionFiles | null => {
    if (view !== lastView) {
      groupId = ++lastGroupId;
      files = executor.readsTables?.() ? filesOfView(view) : null;
      lastView = view;
    }
    return files;
  };
  const transact = async (
    { task, rows }: TransactRequest | PartRun,
    programPath: string,
  ): Promise<TransactOutcome<TransactResult> | null> => {
    const { view, changed } = rows.group;
    const found = filesOf(view);
    if (found === null) return null;
    mark('B46');
    const stored = {
      ...found,
      kernelPath,
      groupId,
      changeCount: changed.length,
      changesFrom: (index: number) => changesFrom(changed, index),
    };
    const sent: (readonly RowWrite[])[] = [];
    const hostRows = {
      ...noReads,
      write: (changes: readonly RowWrite[]) => void sent.push(changes),
    };
    const run = { programPath, task, rows: hostRows, explains: false, stored };
    const outcome = await runOrderOrPart(executor, run, signal);
    if (outcome.kind === 'local' && outcome.class === 'killed' && !signal.aborted) {
      files = null;
      return null;
    }
    for (const changes of sent) rows.write(changes);
    return outcome;
  };
  return { transact, readsRows: (view: TrieView): boolean => filesOf(view) !== null };
}
