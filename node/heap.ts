/** Tunes the garbage collector of a process that runs nodes. Libraries leave it to their host. */
import { setFlagsFromString } from 'node:v8';

/**
 * Lets the heap grow by V8's own largest factor between full collections. With a small heap, the
 * buffers of 8 MB of input otherwise cause two of them, which take a tenth of the job's time.
 */
export function tuneHeap(): void {
  if (process.execArgv.some((flag) => flag.startsWith('--heap-growing-percent'))) return;
  setFlagsFromString('--heap-growing-percent=300');
}
