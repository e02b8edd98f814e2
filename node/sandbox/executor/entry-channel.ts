/**
 * Lets a sandbox process read a machine's entries during a turn, without returning to its event loop.
 *
 * The child writes the index of its turn and the keys to its standard output as one line of JSON, then
 * blocks on its standard input. The parent responds with a 4-byte length and the serialized entries.
 */
import { readSync, writeSync } from 'node:fs';
import type { Readable, Writable } from 'node:stream';
import { deserialize, serialize } from 'node:v8';
import type { OwnedEntry } from '../../../protocol/machine/value.ts';

/** Maximum keys per request: as many as an update may write. */
export const askedKeyCountMax = 64;
/** A copy of `entryKeyBytesMax`, whose file imports packages that a child loads only for turns. */
const keyBytesMax = 80;
/** JSON needs at most six characters per byte. */
const questionLengthMax = askedKeyCountMax * (6 * keyBytesMax + 4) + 8;
/** Maximum response bytes that a child may leave unread. This exceeds the largest response. */
const unreadBytesMax = 32 * 1024 * 1024;

export function isEntryKey(key: unknown): key is string {
  if (typeof key !== 'string' || !key.isWellFormed()) return false;
  return key !== '' && Buffer.byteLength(key) <= keyBytesMax;
}

/** Runs in the child: requests entries from the parent and blocks until they arrive. */
export function askEntries(turn: number, keys: readonly string[]): readonly (OwnedEntry | null)[] {
  const question = Buffer.from(`${JSON.stringify([turn, ...keys])}\n`);
  for (let at = 0; at < question.length; ) at += writeSync(1, question, at);
  return deserialize(readAnswer(readAnswer(4).readUint32BE()));
}

function readAnswer(length: number): Buffer {
  const bytes = Buffer.alloc(length);
  for (let at = 0; at < length; ) {
    const count = readSync(0, bytes, at, length - at, null);
    if (count === 0) throw new Error('the parent process has exited');
    at += count;
  }
  return bytes;
}

/**
 * Runs in the parent. A compromised child may write anything, so `refused` is called on an invalid
 * request.
 * @param entryAt - Throws if the child is not running that turn.
 */
export function serveEntries(
  questions: Readable,
  answers: Writable,
  entryAt: (turn: number, key: string) => OwnedEntry | null,
  refused: () => void,
): void {
  let line = '';
  // Ignore write errors: the child's exit event reports that it has ended.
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
