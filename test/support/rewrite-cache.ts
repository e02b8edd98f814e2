/**
 * Lets the tests of one run share the rewritten code of large programs. Hundreds of them use the same
 * few engines. Child processes that verify, and all of test:long, still rewrite every program.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { codeVersion } from '../../node/base/cache/cache.ts';
import { folderMemo } from '../../node/base/cache/entries.ts';
import { type Memo, rewrittenKind } from '../../node/base/cache/memo.ts';

/** Vitest calls this before it starts the workers, and calls the result when they have ended. */
export function setup(): () => void {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-test-rewritten-'));
  process.env.REWRITE_CACHE = folder;
  return () => rmSync(folder, { recursive: true, force: true });
}

/** It stores nothing else, so a test that builds something twice compares two real builds. */
export function rewriteCache(): Memo | undefined {
  const folder = process.env.REWRITE_CACHE;
  if (folder === undefined) return undefined;
  const memo = folderMemo(folder, codeVersion());
  return {
    ...memo,
    write: (kind, key, content) => {
      if (kind === rewrittenKind) memo.write(kind, key, content);
    },
  };
}
