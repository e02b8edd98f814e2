/**
 * A worker that logs each task, and whose sandbox misbehaves as the first argument specifies.
 * Usage: `node odd-worker.ts KIND --config FILE --cores N`
 */
import { wait } from '../../../node/base/async.ts';
import { nativeSha256 } from '../../../node/base/crypto.ts';
import type { Executor, SubtaskOutcome } from '../../../node/base/interfaces.ts';
import { readWorkerSettings, startWorker } from '../../../node/validator/operator/fleet-worker.ts';
import { openLog } from '../../../node/validator/operator/log.ts';

const [kind, , file, , cores] = process.argv.slice(2) as [string, '', string, '', string];

/** Changes the value of an outcome, and updates its hash to match. */
function flipped(outcome: SubtaskOutcome): SubtaskOutcome {
  if (outcome.kind === 'local' || outcome.value === null) return outcome;
  const { value, folds, hashes } = outcome;
  value[0]! ^= 1;
  const last = folds!.length > 0 ? folds! : hashes;
  last.set(nativeSha256(value), last.length - 32);
  return outcome;
}

const wrap = (executor: Executor): Executor => ({
  ...executor,
  runSubtasks: async (runs, signal) => {
    console.log('task begun');
    signal.addEventListener('abort', () => console.log('task stopped'));
    if (kind === 'stuck') await wait(600_000, signal);
    const outcomes = await executor.runSubtasks!(runs, signal);
    return kind === 'wrong' ? outcomes.map(flipped) : outcomes;
  },
});

const stopping = new AbortController();
process.once('SIGTERM', () => stopping.abort());
const log = openLog('info', process.stderr);
const options = { cores: +cores, drainMs: 500, log, joined: () => console.log('ready worker') };
await startWorker(await readWorkerSettings(file), options, stopping.signal, wrap);
