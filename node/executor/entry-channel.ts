/**
 * How a sandbox process gets the entries of a machine amid a turn, without returning to its event loop.
 *
 * It writes the place of its turn and keys to its standard output, as a line of JSON, and
 * blocks on its standard input. The
 * parent answers with a length of 4 bytes and the serialized entries.
 */
import { readSync, writeSync } from 'node:fs';
import type { Readable, Writable } from 'node:stream';
import { deserialize, serialize } from 'node:v8';
import type { OwnedEntry } from '../../protocol/machine/value.ts';

/** Keys of one question: as many as an update may write. */
export const askedKeyCountMax = 64;
/** `entryKeyBytesMax`, whose file needs packages that a child loads only for turns. */
const keyBytesMax = 80;
/** JSON has at most six letters for a byte. */
const questionLengthMax = askedKeyCountMax * (6 * keyBytesMax + 4) + 8;
/** Bytes of answers that a child has not read: above the largest one. */
const unreadBytesMax = 32 * 1024 * 1024;

export function isEntryKey(key: unknown): key is string {
  if (typeof key !== 'string' || !key.isWellFormed()) return false;
  return key !== '' && Buffer.byteLength(key) <= keyBytesMax;
}

/** In the child. */
export function askEntries(turn: number, keys: readonly string[]): readonly (OwnedEntry | null)[] {
  const question = Buffer.from(`${JSON.stringify([turn, ...keys])}\n`);
  for (let at = 0; at < question.length; ) at += writeSync(1, question, at);
  return deserialize(readAnswer(readAnswer(4).readUint32BE()));
}

function readAnswer(length: number): Buffer {
  const bytes = Buffer.alloc(length);
  for (let at = 0; at < length; ) {
    const count = readSync(0, bytes, at, length - at, null);
    if (count === 0) throw new Error('the parent is gone');
    at += count;
  }
  return bytes;
}

/**
 * In the parent. A child that was broken into may write anything: `refused` is told of that.
 * @param entryAt - Throws where the child has no turn.
 */
export function serveEntries(
  questions: Readable,
  answers: Writable,
  entryAt: (turn: number, key: string) => OwnedEntry | null,
  refused: () => void,
): void {
  let line = '';
  // The end of the child is reported by its exit.
  answers.on('error', () => undefined);
  questions.setEncoding('utf8').on('data', (text: string) => {
    line += text;
    if (!line.endsWith('\n') && line.length <= questionLengthMax) return;
    const question = line;
    line = '';
    try {
      const [turn, ...keys] = JSON.parse(question);
      const isSound =
        Number.isInteger(turn) && keys.length <= askedKeyCountMax && keys.every(isEntryKey);
      if (!isSound || answers.writableLength > unreadBytesMax) throw new Error('no question');
      const body = serialize(keys.map((key: string) => entryAt(turn, key)));
      const length = Buffer.alloc(4);
      length.writeUint32BE(body.length);
      answers.write(Buffer.concat([length, body]));
    } catch {
      refused();
    }
  });
}
