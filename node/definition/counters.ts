/** Counters: rows with one whole number, to which a call can add without reading them. */
import { checkFields, demand, taking } from './checks.ts';
import { isStorable, rowKey } from './keys.ts';
import { type Refuser, refusalText } from './refusals.ts';
import type { CounterRules, RunningCall } from './runtime.ts';
import type { CounterDeclaration, DataDeclaration } from './types.ts';

export function checkCounter(
  { rows, refusals = [] }: DataDeclaration,
  name: string,
  declared: CounterDeclaration,
): void {
  checkFields(`the counter ${name}`, declared, ['min', 'max', 'refusal']);
  demand(!Object.hasOwn(rows, name), `the counter ${name} has the name of a collection`);
  const { min = 0, max = 0, refusal } = declared;
  const startsWithin = [min, max].every(Number.isSafeInteger) && min <= 0 && max >= 0;
  demand(startsWithin, `the bounds of the counter ${name} must be whole numbers that include 0`);
  demand(
    refusal === undefined || refusals.includes(refusal),
    `add "${refusal}" to the declared refusals`,
  );
}

/** Only an owner's edit or an earlier program can have stored anything else in a counter's row. */
export function checkedCount(key: string, value: unknown, refuse: Refuser): number {
  if (Number.isSafeInteger(value)) return value as number;
  return refuse('invalid-row', `the counter ${key} is not a whole number within ±(2^53 - 1)`);
}

export function openCounter(
  { runtime, refuse }: RunningCall,
  name: string,
  { min, max, refusal = 'invalid-row' }: CounterDeclaration,
): { readonly reader: object; readonly writer: object } {
  const reason = refusalText(refusal, `a counter of ${name} would be out of bounds`);
  const rules: CounterRules = { min: min ?? null, max: max ?? null, reason };
  const reader = {
    key: taking(1, `db.${name}.key`, (id: string) => rowKey(name, id)),
    get: taking(1, `db.${name}.get`, (id: string) => {
      const key = rowKey(name, id);
      return isStorable(key) ? checkedCount(key, runtime.count(key), refuse) : 0;
    }),
  };
  const add = taking(2, `db.${name}.add`, (id: string, amount: number) => {
    const key = rowKey(name, id);
    demand(Number.isSafeInteger(amount), 'the amount of an addition must be a whole number');
    if (id === '' || !isStorable(key))
      refuse('invalid-row', `the id of a counter of ${name} is empty or too long`);
    runtime.add(key, amount, rules);
  });
  return { reader, writer: { ...reader, add } };
}
