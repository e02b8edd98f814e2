/**
 * Preloaded into a validator's process. Some files and caches fill for hours before a node first deletes from them,
 * and no setting changes that. This divides their sizes as the sources are loaded, so that an hour has many deletions.
 */
import { registerHooks } from 'node:module';

type Edit = readonly [RegExp, string];

const divided = (name: string, divisor: number): Edit => [
  new RegExp(`(const ${name} = )(.+);`),
  `$1($2) / ${divisor};`,
];

const edits: Readonly<Record<string, readonly Edit[]>> = {
  'base/crypto.ts': [divided('answerCountMax', 8)],
  'runtime/transactions.ts': [divided('knownCountMax', 8)],
  'runtime/resources.ts': [divided('retiredShare', 4), divided('journalShare', 8)],
  'storage/blobs/retention.ts': [divided('keptViewCount', 8), divided('pruneStep', 8)],
  'storage/level.ts': [divided('writeBufferSize', 8)],
  'tables/journal/journal.ts': [[/level: \{/, '$& writeBufferSize: 256 * 1024,']],
  'tables/page-store/leases.ts': [divided('writeBufferSize', 32)],
  'tables/page-store/page-store.ts': [divided('pageFileBytes', 32)],
  'tables/trie/store/trie-store.ts': [divided('segmentBytesMin', 4)],
};

registerHooks({
  load: (url, context, load) => {
    const loaded = load(url, context);
    const own = edits[/.*\/node\/(?:validator\/)?(.*)/.exec(url)?.[1] ?? ''];
    if (own === undefined) return loaded;
    let source = Buffer.from(loaded.source as Uint8Array).toString();
    for (const [pattern, replacement] of own) {
      if (!pattern.test(source)) throw new Error(`${url} has no match for ${pattern}`);
      source = source.replace(pattern, replacement);
    }
    return { ...loaded, source };
  },
});
