/**
 * Workers whose tasks only wait, each with one core and a connection of its own.
 * `node waiting-workers.ts MS --config FILE --cores WORKERS`
 */
import { wait } from '../../node/base/async.ts';
import type { Executor } from '../../node/base/interfaces.ts';
import { temporaryFolder } from '../../node/base/temporary.ts';
import { runWorker } from '../../node/validator/fleet/worker.ts';
import { readWorkerSettings } from '../../node/validator/operator/fleet-worker.ts';
import { openBlobStore } from '../../node/validator/storage/blobs/blobs.ts';
import { outcomeOf, quiet } from '../../test/support/fleet/scene.ts';

const [ms, , file, , count] = process.argv.slice(2) as [string, '', string, '', string];

const runSubtask: Executor['runSubtask'] = async (run, signal) => {
  process.stdout.write('+');
  await wait(+ms, signal);
  process.stdout.write('-');
  // The value of `primes` for a range without any.
  return { ...outcomeOf(run, new Uint8Array(8)), slowestItemMs: +ms / run.items.length };
};

const { login } = await readWorkerSettings(file);
const scratch = temporaryFolder('bench');
const cache = await openBlobStore({ directory: scratch, quotaBytes: 2 ** 28, isTemporary: true });
const parts = { login, cache, scratch, cores: 1, drainMs: 0, log: quiet };
const never = new AbortController().signal;
for (let left = +count; left > 0; left--)
  void runWorker({ ...parts, executor: { runSubtask } as Executor }, never);
