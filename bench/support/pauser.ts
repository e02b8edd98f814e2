/**
 * Another process that lets groups of processes run in turns, by pausing them with SIGSTOP.
 *
 * A process that is pinned to one core then gets at most one turn's share of it, however many threads and
 * children it has. The pauser resumes everything when its parent disconnects or ends, and on a signal.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { processesBelow } from './measure.ts';

export const turnMs = 10;

/** For each turn, the processes that run in it, with their children. A turn can be empty. */
export type Turns = readonly (readonly number[])[];

function signalAll(pids: readonly number[], signal: 'SIGSTOP' | 'SIGCONT'): void {
  const send = (pid: number): void => {
    try {
      process.kill(pid, signal);
    } catch {
      // It has ended.
    }
  };
  // The parent comes first, so that it starts no child that would be missed.
  for (const pid of pids) {
    send(pid);
    processesBelow(pid).forEach(send);
  }
}

/** Does the work while the processes take turns. They all run again afterward. */
export async function whileTakingTurns<T>(turns: Turns, work: () => Promise<T>): Promise<T> {
  const child = fork(import.meta.filename, [JSON.stringify(turns)]);
  const ended = once(child, 'exit');
  const failed = ended.then(() => Promise.reject(new Error('the pauser has ended')));
  try {
    await Promise.race([once(child, 'message'), failed]);
    return await Promise.race([work(), failed]);
  } finally {
    child.kill('SIGTERM');
    await ended;
    // SIGKILL would have left the pauser no time for this.
    signalAll(turns.flat(), 'SIGCONT');
  }
}

async function takeTurns(turns: Turns): Promise<void> {
  process.on('exit', () => signalAll(turns.flat(), 'SIGCONT'));
  for (const event of ['disconnect', 'SIGTERM', 'SIGINT', 'SIGHUP'])
    process.on(event, () => process.exit());
  signalAll(turns.flat(), 'SIGSTOP');
  process.send!('ready');
  // The turns follow the clock, so one late switch does not lengthen the period.
  for (let turn = Math.ceil(performance.now() / turnMs); process.connected; turn++) {
    const pids = turns[turn % turns.length]!;
    signalAll(pids, 'SIGCONT');
    await sleep(Math.max(1, (turn + 1) * turnMs - performance.now()));
    signalAll(pids, 'SIGSTOP');
  }
}

if (process.argv[1] === import.meta.filename) await takeTurns(JSON.parse(process.argv[2]!));
