/**
 * The first line of a closed network's genesis file.
 * The network id does not cover it, and earlier releases refuse such a file.
 */
import { concatBytes, utf8 } from '../../../protocol/bytes.ts';

/** Since when a network is closed. One that was closed `later` has no default retention time. */
export type ClosedSince = 'genesis' | 'later';

export function withClosedMark(genesis: Uint8Array, closed: ClosedSince | null): Uint8Array {
  if (closed === null) return genesis;
  return concatBytes(utf8(`anwansi closed 1${closed === 'later' ? ' later' : ''}\n`), genesis);
}

export function splitClosedMark(file: Uint8Array): {
  readonly closed: ClosedSince | null;
  readonly rest: Uint8Array;
} {
  const head = String.fromCharCode(...file.subarray(0, 32));
  const found = /^(?:\xef\xbb\xbf)?anwansi closed 1( later)?\r?\n/.exec(head);
  if (found === null) return { closed: null, rest: file };
  return { closed: found[1] ? 'later' : 'genesis', rest: file.subarray(found[0].length) };
}
