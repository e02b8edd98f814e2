/** Runs whole turns of machines in a sandbox process, which loads this file for its first turn. */
import { textOf, utf8 } from '../../../protocol/bytes.ts';
import { recent } from '../../../protocol/lru.ts';
import { encodedTurns } from '../../../protocol/machine/shared-lane.ts';
import type { OwnedEntry } from '../../../protocol/machine/value.ts';
import { askEntries, askedKeyCountMax, isEntryKey } from './entry-channel.ts';
import { render } from './program.ts';
import type { TaskHost } from './run-task.ts';
import type { MachineTask, TaskResult } from './task.ts';

/** Maximum number of cached entries, because a turn may read more than fits in the heap. */
const heldCountMax = 4 * askedKeyCountMax;
/** Program outputs larger than this many bytes are not searched for keys. */
const scannedBytesMax = 65_536;

/**
 * The returned value is the encoded result.
 * @throws errors that `localFailure` converts
 */
export function runMachineTask({ turns, isShared }: MachineTask, host: TaskHost): TaskResult {
  const startMs = performance.now();
  // Turns run one after another, so only the entries of one are held.
  let at = -1;
  let held = recent<OwnedEntry | null>(1);
  /** The program's latest outputs since the last request to the parent. */
  let outputs: Uint8Array[] = [];
  const entry = (turn: number, key: string): OwnedEntry | null => {
    if (turn !== at) {
      [at, held] = [turn, recent(heldCountMax)];
      for (const [name, sent] of turns[turn]!.ahead) held.set(name, sent);
    }
    const known = held.get(key);
    if (known !== undefined) return known;
    const likely = outputs.flatMap(keysIn).filter((other) => held.get(other) === undefined);
    const keys = [...new Set([key, ...likely])].slice(0, askedKeyCountMax);
    outputs = [];
    for (const [place, found] of askEntries(turn, keys).entries()) held.set(keys[place]!, found);
    return held.get(key)!;
  };
  const inputs = turns.map(({ input }, turn) => ({
    ...input,
    owner: { ...input.owner, entry: (key: string) => entry(turn, key) },
  }));
  const steps = encodedTurns(inputs, isShared);
  let next = steps.next();
  while (!next.done) {
    const { turn, input, fuel } = next.value;
    const called = render(host.programAt(turns[turn]!.programPath), utf8(''), input, fuel);
    host.step();
    if (called.ok && called.value.length <= scannedBytesMax) outputs.push(called.value);
    if (outputs.length > askedKeyCountMax) outputs.shift();
    next = steps.next(called.ok ? { ...called, kind: 'ok' } : { ...called, kind: 'failed' });
  }
  return { kind: 'value', ...next.value, wallMs: performance.now() - startMs };
}

/** Guesses the keys that an output needs or writes, so that their entries are fetched together. */
function keysIn(output: Uint8Array): readonly string[] {
  try {
    const { need = [], writes = [] } = JSON.parse(textOf(output));
    return [...need, ...writes.map(([key]: readonly unknown[]) => key)].filter(isEntryKey);
  } catch {
    return [];
  }
}
