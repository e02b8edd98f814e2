/** Sends the deferred answers of built-in machines: times, random numbers and computed results. */

import { mark } from '../../assert.ts';
import { hex } from '../../bytes.ts';
import { hash } from '../../crypto/hash.ts';
import { type CarriedValue, jsonValue } from '../../machine/value.ts';
import { faultyMax } from '../../params.ts';
import { type BlockContext, leadersSince } from '../context.ts';
import { survives } from '../item-fault.ts';
import { backlogLimit, behind, catchUp } from '../weight.ts';
import { deliver } from './delivery.ts';
import { dropBatch } from './faults.ts';
import { type MachineLedger, takeBatch, waitingCountMax } from './store.ts';
import { firstTimerSecond, hasTimerIndex, setTimers } from './timers.ts';

export function sendHeld(
  ledger: MachineLedger,
  number: number,
  value: CarriedValue,
  method = 'answer',
): void {
  const batch = takeBatch(ledger, number);
  deliver(ledger, { ...batch, messages: [{ ...batch.messages[0]!, method, value }] });
}

/** Whether f + 1 seats have led since a height, so that no single seat could have chosen the beacon. */
export function isOldFor(
  { cursor, rules }: MachineLedger,
  block: BlockContext,
): (height: number) => boolean {
  const leaders = faultyMax(rules.seats.length) + 1;
  return (height) => leadersSince(cursor, block, height, leaders) >= leaders;
}

/** Answers up to `most` requests for random numbers that are old enough. Returns how many it answered. */
export function drawRandom(
  ledger: MachineLedger,
  beacon: Uint8Array,
  isOld: (height: number) => boolean,
  most = waitingCountMax,
  send: typeof sendHeld = sendHeld,
): number {
  const waiting = ledger.random().get() ?? [];
  const young = waiting.findIndex(({ height }, at) => at >= most || !isOld(height));
  if (waiting.length === 0 || young === 0) return 0;
  ledger.random().set(young < 0 ? null : waiting.slice(young));
  for (const { answer } of young < 0 ? waiting : waiting.slice(0, young))
    send(ledger, answer, jsonValue(hex(hash('random', beacon, answer))));
  return young < 0 ? waiting.length : young;
}

/** The weight of a `clock` or `random` answer. */
const answerWeight = 100;

function sendOrDrop(ledger: MachineLedger, answer: number, value: CarriedValue): void {
  if (!survives(ledger.cursor, () => sendHeld(ledger, answer, value))) dropBatch(ledger, answer);
}

/** Sends the due answers of `random` and `clock`. @see spec/protocol/machine.md F39 */
export function sendAnswers(ledger: MachineLedger, block: BlockContext): void {
  mark('F39');
  const { cursor, timeMs } = ledger;
  const load = cursor.load!;
  const limit = backlogLimit(cursor);
  const remaining = (): number => Math.floor((limit - load.weight) / answerWeight);
  const most = Math.floor(remaining() / 2);
  const drawn = drawRandom(ledger, block.beacon, isOldFor(ledger, block), most, sendOrDrop);
  load.weight += drawn * answerWeight;
  const since = Math.floor(block.parent.timeMs / 1_000);
  const now = Math.floor(timeMs / 1_000);
  const serve = (second: number): boolean => {
    const due = ledger.wake(second).get() ?? [];
    const sent = due.slice(0, remaining());
    if (sent.length > 0) setTimers(ledger, second, due.slice(sent.length));
    for (const answer of sent) sendOrDrop(ledger, answer, jsonValue(timeMs));
    load.weight += sent.length * answerWeight;
    return sent.length === due.length;
  };
  const nextFrom = (second: number): number =>
    hasTimerIndex(cursor, ledger.rules.features) ? (firstTimerSecond(cursor) ?? now) : second;
  catchUp(behind(cursor, 'wakes'), since, now, serve, nextFrom);
}
