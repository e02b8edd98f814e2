// Goal: a real machine program that loops forever, overflows its stack or memory, or hoards entries
// fails with a code, loses no state, and continues after its administrator repairs it.
// Method: the authoring commands, with TypeScript in the sandbox and the ledger of `program test`.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { programBuild, programNew, programTest } from '../../../../../node/cli/program/program.ts';
import { newPlace } from '../../../../support/cli/anwansi-process.ts';
import { runWords } from '../../../../support/cli/command-line.ts';

const source = `
const deeper = (depth: number): number => deeper(depth + 1) + 1;

const lossy = [new Date(0), Uint8Array.of(1), [undefined], NaN, undefined, { $capability: 0 }];

export function step(state: State, { method, value }: Message): unknown {
  if (method === 'echo') return value;
  if (method === 'keep') return state.set('kept', lossy[value as number]);
  const count = (state.get<number>('count') ?? 0) + 1;
  state.set('count', count);
  if (method === 'spin') for (;;);
  if (method === 'recurse') deeper(0);
  if (method === 'allocate') for (const kept = []; ; ) kept.push(new ArrayBuffer(2 ** 24));
  if (method === 'hoard') state.set('hoard' + count, 'x'.repeat(16_000));
  return count;
}`;

/** The number of 16,000-byte entries for which a test machine can pay the deposits. */
const hoardCount = 31;

const dialogue: readonly (readonly [message: string, answer: string])[] = [
  ['spin', 'STEP_OUT_OF_FUEL'],
  ['recurse', 'STEP_TRAPPED: too-deep'],
  ['allocate', 'STEP_REFUSED: out of memory'],
  ...Array.from({ length: hoardCount }, (_, at) => ['hoard', `${at + 1}`] as const),
  ['hoard', 'UPDATE_TOKENS'],
  ['@machine.admin edit {"key":"hoard1","text":null}', `"${'x'.repeat(16_000)}"`],
  ['hoard', `${hoardCount + 1}`],
  ['echo ["\ufeffa",9007199254740992,1e+21]', '["\ufeffa",9007199254740992,1e+21]'],
  ['keep 0', 'STEP_REFUSED: an instance of Date is not plain data'],
  ['keep 1', 'STEP_REFUSED: an instance of Uint8Array is not plain data'],
  ['keep 2', 'STEP_REFUSED: undefined is not plain data'],
  ['keep 3', 'STEP_REFUSED: NaN is not plain data'],
  ['keep 4', 'STEP_REFUSED: undefined is not plain data: delete the entry'],
  ['keep 5', 'STEP_REFUSED: $capability cannot be the name of a field'],
  ['@machine.admin edit {"key":"count","text":"9007199254740993"}', `${hoardCount + 1}`],
  ['count', 'STEP_REFUSED: 9007199254740993 would be rounded: send it as a text'],
  ['@machine.admin edit {"key":"count","text":null}', '9007199254740993'],
];

test('each kind of failure returns its code and leaves the state unchanged', async () => {
  const { directory, remove } = newPlace();
  onTestFinished(remove);
  const run = async (line: string): Promise<void> => {
    const commands = [programNew, programBuild, programTest];
    const { exitCode, out, err } = await runWords(commands, line.split(' '), { directory });
    expect(exitCode, out + err).toBe(0);
  };
  const write = (file: string, text: string) =>
    writeFileSync(join(directory, 'unruly', file), text);
  await run('program new unruly --lang ts --template machine');
  write('source/program.ts', source);
  write('tests/adding.input', dialogue.map(([message]) => message).join('\n'));
  write('tests/adding.expected', dialogue.map(([, answer]) => answer).join('\n'));
  await run('program build unruly');
  await run('program test unruly');
});
