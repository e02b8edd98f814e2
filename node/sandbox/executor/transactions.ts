/** Runs the transactions of one order, in a child process or in the calling thread. */

import { valueBytesMax } from '../../../protocol/params.ts';
import type { ImportReader } from '../../../protocol/table/transact/message.ts';
import {
  type RowChannel,
  type RowFetch,
  runSequence,
  type SequenceCall,
} from '../../../protocol/table/transact/sequence.ts';
import { transactExport } from '../../../protocol/wasm/abi.ts';
import type { MessageNote } from '../../base/interfaces.ts';
import { type CallResult, callProgram, type ProgramCall } from './instance.ts';
import type { OpenedProgram } from './program.ts';
import { whileReading } from './read-import.ts';
import type { TaskResult, TransactTask } from './task.ts';
import { failureMessage, loggedLines } from './trap-message.ts';

type ProgramNote = Omit<MessageNote, 'fuel'>;

/**
 * One call of `anw_transact`.
 * @param explain - Gets what the program says about the call. That costs fuel that nobody pays for.
 */
export function transact(
  program: OpenedProgram,
  { input, fuel }: { readonly input: Uint8Array; readonly fuel: bigint },
  read: ImportReader,
  explain?: (explanation: ProgramNote) => void,
): CallResult {
  const around: ProgramCall['around'] = (instance, call) => {
    try {
      return whileReading({ memory: instance.memory, fuel: instance.fuel, read }, call);
    } finally {
      const { exports } = instance;
      explain?.({ source: failureMessage(exports, instance), log: loggedLines(exports, instance) });
    }
  };
  const { name } = transactExport;
  return callProgram(program, { name, arguments: [input], valueBytesMax, fuel, around });
}

/** Yields when the host has to fetch rows. @param step - Called after each call, as a heartbeat. */
export function* runTransactTask(
  { task, explains }: Pick<TransactTask, 'task' | 'explains'>,
  program: OpenedProgram,
  channel: RowChannel,
  step: () => void,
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
    return called.ok ? { ...called, kind: 'ok' } : { kind: 'failed', class: called.class };
  };
  return { kind: 'transacted', result: yield* runSequence(task, channel, call), notes };
}
