/** Tunes the garbage collector of a process that runs nodes. Libraries leave it to their host. */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

const flags: Readonly<Record<string, string>> = {
  // V8's own maximum growth between full collections. With a small heap, the buffers for 8 MB of input
  // otherwise cause two full collections, which take a tenth of the job's time.
  'heap-growing-percent': '--heap-growing-percent=300',
  // After a large state is loaded, V8 would allocate each later node of the map as long-lived. Most
  // become garbage at the next block, so updates would take a third longer.
  'allocation-site-pretenuring': '--no-allocation-site-pretenuring',
};

/** From this size on, a node's heap may grow to only 1.6 times its live objects, instead of 4 times. */
const largeHeap = { bytes: 384 * 1024 * 1024, flag: '--heap-growing-percent=60', checkMs: 1_000 };

const isSetByOperator = (name: string): boolean =>
  process.execArgv.some((given) => given.includes(name));

let isTuned = false;
let isStreaming = false;

/** Sets each flag that the operator has not set. */
export function tuneHeap(): void {
  isTuned = true;
  for (const [name, flag] of Object.entries(flags))
    if (!isSetByOperator(name)) setFlagsFromString(flag);
}

/**
 * For a node, where garbage would otherwise take most of a gigabyte while it writes a large table. Does
 * nothing unless `tuneHeap` has run.
 */
export function limitHeapGrowth(): void {
  if (!isTuned || isSetByOperator('heap-growing-percent')) return;
  const timer = setInterval(() => {
    if (getHeapStatistics().total_heap_size < largeHeap.bytes) return;
    setFlagsFromString(largeHeap.flag);
    clearInterval(timer);
  }, largeHeap.checkMs).unref();
}

/**
 * For a process that streams large files or many table pages; does nothing unless `tuneHeap` has run.
 * V8 would otherwise run a full collection after every 64 MB of
 * buffers, which takes a third of a query's processor time. V8 complains of flags that it does not know.
 */
export function tuneHeapForStreaming(): void {
  if (!isTuned || isStreaming) return;
  isStreaming = true;
  if (process.versions.v8.startsWith('13.6.'))
    setFlagsFromString('--external-memory-accounted-in-global-limit');
}
