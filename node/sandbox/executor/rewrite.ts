/**
 * Rewrites programs, and caches their rewritten code if this process has a cache.
 *
 * The rewriter copies the data section to the end and drops custom sections. So an entry leaves both out:
 * programs of one engine share it, and it holds none of the tables or files that were linked in.
 */
import { concatBytes } from '../../../protocol/bytes.ts';
import {
  largeRewriterVersion,
  programBytesMax,
  rewriterVersion,
  tableRewriterVersion,
} from '../../../protocol/params.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { type Instrumented, instrument } from '../../../protocol/wasm/instrument.ts';
import { limitsOfRewriter } from '../../../protocol/wasm/limits.ts';
import { type ImportRule, parseModule } from '../../../protocol/wasm/parse.ts';
import { Writer } from '../../../protocol/wasm/writer.ts';
import { type CacheKey, currentMemo, rewrittenKind } from '../../base/cache/memo.ts';

/** A smaller program is rewritten in a few milliseconds. */
const cachedBytesMin = 16_384;
const dataSection = 11;

const importsOf = (rewriter: number): ImportRule =>
  rewriter === tableRewriterVersion ? 'read' : 'none';

/** Gives the same result as `instrument` with the limits of that rewriter. */
export function rewriteProgram(bytes: Uint8Array, rewriter: number): Instrumented {
  const memo = currentMemo();
  const parts = memo === undefined || bytes.length < cachedBytesMin ? null : split(bytes, rewriter);
  const code = parts && memo?.read(rewrittenKind, parts.key);
  if (parts && code) return { kind: 'ok', bytes: concatBytes(code, ...parts.data) };
  const made = instrument(bytes, {
    limits: limitsOfRewriter(rewriter),
    imports: importsOf(rewriter),
  });
  if (parts !== null && made.kind === 'ok') {
    const codeBytes = parts.data.reduce((rest, piece) => rest - piece.length, made.bytes.length);
    memo?.write(rewrittenKind, parts.key, made.bytes.subarray(0, codeBytes));
  }
  return made;
}

/** Makes sure that the cache, if there is one, has the code of a program. */
export function cacheRewritten(bytes: Uint8Array): void {
  if (currentMemo() === undefined || bytes.length < cachedBytesMin) return;
  for (const rewriter of [rewriterVersion, tableRewriterVersion, largeRewriterVersion])
    if (rewriteProgram(bytes, rewriter).kind === 'ok') return;
}

/** Null if the module is malformed or beyond a limit. */
function split(bytes: Uint8Array, rewriter: number): { key: CacheKey; data: Uint8Array[] } | null {
  try {
    const { sections, escaping } = parseModule(
      bytes,
      limitsOfRewriter(rewriter),
      importsOf(rewriter),
    );
    // One of the limits on code applies to large modules only.
    const key = [`${rewriter} ${bytes.length > programBytesMax}`, escaping];
    const data: Uint8Array[] = [];
    for (const [id, { start, end }] of sections) {
      const head = new Writer(6);
      head.byte(id);
      head.unsigned(end - start);
      (id === dataSection ? data : key).push(head.written, bytes.subarray(start, end));
    }
    return { key, data };
  } catch (error) {
    if (error instanceof ProgramError) return null;
    throw error;
  }
}
