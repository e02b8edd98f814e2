/** The entry point of the command line. `cli/commands.ts` lists the commands. */

import { fileURLToPath } from 'node:url';
import { tuneHeap, tuneHeapForStreaming } from './base/heap.ts';
import { resolveImportsDirectly } from './base/module-paths.ts';
import { release as version } from './base/release.ts';
import { commandsFor, usesCache } from './cli/commands.ts';
import { runProcess } from './cli/frame/frame.ts';

const root = fileURLToPath(new URL('..', import.meta.url));

const words = process.argv.slice(2);
resolveImportsDirectly();
if (usesCache(words)) await (await import('./base/cache/cache.ts')).enableMemo();
const commands = await commandsFor(words);
tuneHeap();
if (process.argv.includes('sql')) tuneHeapForStreaming();
await runProcess(
  {
    version,
    summary: 'A peer-to-peer network for verifiable state transitions and computations.',
    commands,
  },
  root,
);
