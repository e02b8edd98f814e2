/**
 * Lets a sandbox process ask its parent a question during a task, without returning to its event loop.
 *
 * The child writes the question to its standard output as one line of JSON, then blocks on its standard
 * input. The parent responds with a 4-byte length and the serialized answer.
 */
import { readSync, writeSync } from 'node:fs';
import type { Readable, Writable } from 'node:stream';
import { deserialize, serialize } from 'node:v8';

/** Maximum response bytes that a child may leave unread. This exceeds the largest response. */
const unreadBytesMax = 32 * 1024 * 1024;

/** As arguments, these take more stack than a question does, even if its code is not compiled yet. */
const stackPadding: readonly number[] = new Array<number>(12_288).fill(0);
const doNothing = (): void => undefined;

/** Stays set if an error has interrupted a question. */
let isAsking = false;

/**
 * Runs in the child, and blocks until the answer arrives.
 * @throws RangeError before anything is sent, if a program has left too little stack (X93)
 */
export function askParent<Answer>(question: unknown): Answer {
  // The next answer would be that of the interrupted question.
  if (isAsking) process.exit(1);
  Reflect.apply(doNothing, undefined, stackPadding);
  const line = Buffer.from(`${JSON.stringify(question)}\n`);
  isAsking = true;
  for (let at = 0; at < line.length; ) at += writeSync(1, line, at);
  const answer = readAnswer(readAnswer(4).readUint32BE());
  isAsking = false;
  return deserialize(answer);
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

/** Answers the questions of one task. `answer` throws if a question is invalid. */
export type Answerer = {
  /** The maximum length of a question, in UTF-16 code units. */
  readonly lengthMax: number;
  readonly answer: (question: unknown) => unknown;
};

/**
 * Runs in the parent. A compromised child may write anything, so `refused` is called on an invalid question.
 * @param answerer - Returns null unless the child runs a task that has questions.
 */
export function serveQuestions(
  questions: Readable,
  answers: Writable,
  answerer: () => Answerer | null,
  refused: () => void,
): void {
  let line = '';
  let isAnswering = false;
  const respond = async (question: string, current: Answerer | null): Promise<void> => {
    const isExpected = !isAnswering && answers.writableLength <= unreadBytesMax;
    if (current === null || !isExpected || question.length > current.lengthMax)
      throw new Error('no question');
    isAnswering = true;
    const body = serialize(await current.answer(JSON.parse(question)));
    isAnswering = false;
    const length = Buffer.alloc(4);
    length.writeUint32BE(body.length);
    answers.write(Buffer.concat([length, body]));
  };
  // Ignore write errors: the child's exit event reports that it has ended.
  answers.on('error', () => undefined);
  questions.setEncoding('utf8').on('data', (text: string) => {
    const current = answerer();
    line += text;
    if (!text.endsWith('\n') && line.length <= (current?.lengthMax ?? 0)) return;
    respond(line, current).catch(refused);
    line = '';
  });
}
