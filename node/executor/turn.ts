/** Runs the whole turn of a machine in a sandbox process, which loads this file with its first turn. */
import { utf8 } from '../../protocol/brand.ts';
import { recent } from '../../protocol/lru.ts';
import { runTurn, turnResultCodec } from '../../protocol/machine/turn.ts';
import { type OwnedEntry, textOf, total } from '../../protocol/machine/value.ts';
import { askEntries, askedKeyCountMax, isEntryKey } from './entry-channel.ts';
import { render } from './program.ts';
import type { TaskHost } from './run-task.ts';
import type { MachineTask, TaskResult } from './task.ts';

/** Entries that are held at once: a turn may read more than the heap has room for. */
const heldCountMax = 4 * askedKeyCountMax;
/** Bytes of an answer above which it is not searched for keys. */
const lookedAtBytesMax = 65_536;

/** The value is the encoded result of the turn. @throws errors that `localFailure` converts */
export function runMachineTask(task: MachineTask, host: TaskHost): TaskResult {
  const program = host.programAt(task.programPath);
  const startMs = performance.now();
  const held = recent<OwnedEntry | null>(heldCountMax);
  for (const [key, entry] of task.ahead) held.set(key, entry);
  /** The last answers of the program since the parent was asked. */
  let outputs: Uint8Array[] = [];
  const entry = (key: string): OwnedEntry | null => {
    const known = held.get(key);
    if (known !== undefined) return known;
    const likely = outputs.flatMap(keysIn).filter((other) => held.get(other) === undefined);
    const keys = [...new Set([key, ...likely])].slice(0, askedKeyCountMax);
    outputs = [];
    for (const [at, found] of askEntries(keys).entries()) held.set(keys[at]!, found);
    return held.get(key)!;
  };
  const steps = runTurn({ ...task.input, owner: { ...task.input.owner, entry } });
  let next = steps.next();
  while (!next.done) {
    const called = render(program, utf8(''), next.value.input, next.value.fuel);
    host.step();
    if (called.ok && called.value.length <= lookedAtBytesMax) outputs.push(called.value);
    if (outputs.length > askedKeyCountMax) outputs.shift();
    next = steps.next(called.ok ? { ...called, kind: 'ok' } : { ...called, kind: 'failed' });
  }
  const fuel = total(next.value.map((outcome) => outcome.fuel));
  const value = turnResultCodec.encode(next.value);
  return { kind: 'value', value, fuel, wallMs: performance.now() - startMs };
}

/** Keys that an answer needs or writes. A guess, so that their entries come together. */
function keysIn(output: Uint8Array): readonly string[] {
  try {
    const { need = [], writes = [] } = JSON.parse(textOf(output));
    return [...need, ...writes.map(([key]: readonly unknown[]) => key)].filter(isEntryKey);
  } catch {
    return [];
  }
}
