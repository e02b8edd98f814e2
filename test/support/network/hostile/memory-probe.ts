/** Preloaded into a node's process. On SIGUSR2, it collects garbage and logs the bytes still in use. */
import { setImmediate as nextTurn } from 'node:timers/promises';

process.on('SIGUSR2', async () => {
  // Buffers are freed only after the collection that finds them unused.
  gc!();
  await nextTurn();
  gc!();
  const { heapUsed, external } = process.memoryUsage();
  process.stderr.write(`${JSON.stringify({ msg: 'memory', liveBytes: heapUsed + external })}\n`);
});
