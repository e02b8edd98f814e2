/** Runs the transactions of one order or part, in a child process or in the calling thread. */

import { runPart } from '../../../protocol/table/parts/part.ts';
import { type AnswerDigest, noRecord, reusing } from '../../../protocol/table/parts/record.ts';
import {
  type RowChannel,
  type RowFetch,
  runSequence,
  type SequenceCall,
} from '../../../protocol/table/transact/sequence.ts';
import type { MessageNote } from '../../base/interfaces.ts';
import { type OpenedProgram, type ProgramNote, transact } from './program.ts';
import type { TaskResult, TransactTask } from './task.ts';

/** `step` is called for each call and each record, as a heartbeat. */
export type TransactHost = { readonly step: () => void; readonly digestOf: AnswerDigest };

/** Yields when the host has to fetch rows. */
export function* runTransactTask(
  { task, explains }: Pick<TransactTask, 'task' | 'explains'>,
  program: OpenedProgram,
  channel: RowChannel,
  { step, digestOf }: TransactHost,
): Generator<RowFetch, TaskResult, void> {
  if (program.exports.transact !== true)
    return { kind: 'transacted', result: { end: 'no-entry' }, notes: [] };
  const notes: MessageNote[] = [];
  const call: SequenceCall = (at, isScouting) => (input, fuel, read) => {
    const isNoted = explains && !isScouting;
    let explanation: ProgramNote = { source: '', log: [] };
    const explain = (found: ProgramNote): void => {
      explanation = found;
    };
    const called = transact(program, { input, fuel }, read, isNoted ? explain : undefined);
    step();
    if (isNoted) {
      // Without a message from the program, the engine's stack trace names the function.
      const source = explanation.source || (called.ok ? '' : called.reason);
      notes[at] = { source, log: explanation.log, fuel: called.ok ? called.fuel : fuel };
    }
    if (!called.ok) return { kind: 'failed', class: called.class };
    return { kind: 'ok', value: called.value, fuel: called.fuel };
  };
  if (task.kind === 'part')
    return { kind: 'transacted', result: yield* runPart(task, channel, call, digestOf), notes };
  const merging: SequenceCall = (at, isScouting) => {
    const record = task.records?.[at] ?? noRecord;
    // A record can replace the call, but its reads may still have to wait for rows.
    if (record !== noRecord) step();
    return reusing(record, isScouting ? null : digestOf, call(at, isScouting));
  };
  const result = yield* runSequence(task, channel, merging, (at, detail) => {
    const note = notes[at];
    if (note) notes[at] = { ...note, source: note.source ? `${detail}; ${note.source}` : detail };
  });
  return { kind: 'transacted', result, notes };
}
