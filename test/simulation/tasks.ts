/** Runs the lanes that the ledger orders for machines and tables, without a sandbox. */

import { taskOutcome } from '../../node/validator/runtime/machines/turns.ts';
import { textOf, utf8 } from '../../protocol/bytes.ts';
import { tryDecode } from '../../protocol/codec/codec.ts';
import { turnInput } from '../../protocol/ledger/machines/outcome.ts';
import { machineStore } from '../../protocol/ledger/machines/store.ts';
import { laneInput } from '../../protocol/ledger/machines/turns.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { laneTaskOf, runTableLane } from '../../protocol/ledger/tables/run-lane.ts';
import { encodedTurns } from '../../protocol/machine/shared-lane.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../protocol/replica/input.ts';
import { groupResultCodec } from '../../protocol/table/encoding/orders.ts';
import { logging, type Step } from '../support/machines/world.ts';
import { bankProgram, type TableHost } from '../support/tables/model.ts';
import { smallPages } from '../support/tables/world.ts';
import type { Lie } from './lane.ts';

/** What a seat reports for a duty that has a task. */
export type TaskRunner = (duty: Duty, lie: Lie | null) => LaneOutcome;

/** Liars return well-formed results, so only the vote of their lane can reject them. */
const falseLogging: Step = (input) =>
  logging({ ...input, value: { text: '"forged"', capabilities: [] } });

const falseBank: typeof bankProgram = (input) => {
  const reply = bankProgram(input);
  if (reply.kind !== 'ok') return reply;
  return { ...reply, value: utf8(textOf(reply.value).replaceAll('"seen":', '"seen":1')) };
};

/**
 * Every machine runs `logging`, and every table runs the bank. All seats read blobs from one host,
 * so the simulation does not cover how pages travel between nodes.
 */
export function taskRunner(host: TableHost): TaskRunner {
  return (duty, lie) => {
    const { value, fuel } = compute(host, duty, lie === 'value');
    host.put(value);
    return taskOutcome(value, lie === 'fuel' ? fuel - 1n : fuel);
  };
}

function compute(
  host: TableHost,
  duty: Duty,
  isFalse: boolean,
): { readonly value: Uint8Array; readonly fuel: bigint } {
  const { map, price } = duty.task!;
  const store = machineStore(new StateCursor(map));
  const task = store.task(duty.job).get()!;
  if ('table' in task) {
    host.program = isFalse ? falseBank : bankProgram;
    const result = host.run(runTableLane(laneTaskOf(store.cursor, task), duty, smallPages));
    const made = tryDecode(groupResultCodec, result.value);
    if (made?.format === 2) host.follow(made);
    return result;
  }
  if (task.kind !== 'turn' && task.kind !== 'shared')
    throw new Error(`the simulation cannot run a task of kind ${task.kind}`);
  const turns =
    task.kind === 'shared'
      ? laneInput(store, task, price)
      : [{ ...turnInput(store, task, price), hints: [] }];
  const program = isFalse ? falseLogging : logging;
  const steps = encodedTurns(turns, task.kind === 'shared');
  let next = steps.next();
  while (!next.done) {
    const reply = program(JSON.parse(textOf(next.value.input)));
    next = steps.next({ kind: 'ok', value: utf8(JSON.stringify(reply)), fuel: 500_000n });
  }
  return next.value;
}
