/** Places a main module and its side modules in one memory and one table, and resolves their symbols. */
import { assert } from '../../../../protocol/assert.ts';
import type { DataPiece } from '../../../program/linker/sections.ts';
import type { Unit, UnitConstant, UnitType } from './unit.ts';

export type UnitFunction = { readonly unit: Unit; readonly index: number; readonly type: UnitType };
/** A global becomes a constant, or a mutable global of the linked module. */
export type PlacedGlobal = { readonly value: number } | { readonly index: number };

export type Layout = {
  /** What a call of a unit's function reaches. An import that nobody defines resolves to itself. */
  readonly resolve: (unit: Unit, index: number) => UnitFunction;
  /** A function that the system layer or the main module exports. */
  readonly named: (name: string) => UnitFunction;
  /** By function pointer. Slot 0 is empty. */
  readonly table: readonly UnitFunction[];
  readonly globals: ReadonlyMap<Unit, readonly PlacedGlobal[]>;
  /** The initial values of the mutable globals. The first is the stack pointer. */
  readonly mutableGlobals: readonly number[];
  readonly data: readonly DataPiece[];
  readonly stack: { readonly low: number; readonly high: number };
};

const aligned = (address: number): number => (address + 63) & ~63;

/**
 * The main module has fixed addresses, so side modules take the lower part of its oversized stack.
 * @param sides - First the system layer, whose exports replace those of the main module; then any
 *   native extensions.
 */
export function layOut(main: Unit, sides: readonly [Unit, ...Unit[]]): Layout {
  const units = [main, ...sides];
  const { resolve, find } = functionSymbols(main, sides);
  const bases = new Map([[main, { memory: 0, table: 0 }]]);
  const addressOf = (unit: Unit, name: string): number | undefined => {
    const index = unit.exportedGlobals.get(name);
    if (index === undefined) return undefined;
    const { value } = unit.globals[index - unit.importedGlobals.length]!;
    return bases.get(unit)!.memory + value.offset;
  };
  let low = aligned(addressOf(main, '__stack_low')!);
  let slots = main.slots;
  for (const unit of sides) {
    bases.set(unit, { memory: low, table: slots });
    low = aligned(low + unit.memoryBytes);
    slots += unit.slots;
  }
  const high = addressOf(main, '__stack_high')!;

  const table: UnitFunction[] = new Array(slots);
  const importedValue = (unit: Unit, index: number): number => {
    const { module, name } = unit.importedGlobals[index]!;
    if (name === '__memory_base') return bases.get(unit)!.memory;
    if (name === '__table_base') return bases.get(unit)!.table;
    if (module === 'GOT.mem') return addressOf(main, name) ?? addressOf(unit, name) ?? 0;
    const target = find(unit, name);
    if (target === undefined) return 0;
    return table.includes(target) ? table.indexOf(target) : table.push(target) - 1;
  };
  const evaluate = (unit: Unit, { offset, global }: UnitConstant): number =>
    offset + (global === null ? 0 : importedValue(unit, global));
  for (const unit of units)
    for (const { at, functions } of unit.elements)
      for (const [offset, index] of functions.entries())
        table[evaluate(unit, at) + offset] = resolve(unit, index);

  const mutableGlobals = [high];
  const globalsOf = (unit: Unit): PlacedGlobal[] => [
    ...unit.importedGlobals.map(({ name }, at) =>
      name === '__stack_pointer' ? { index: 0 } : { value: importedValue(unit, at) },
    ),
    ...unit.globals.map(({ isMutable, value: expression }, at) => {
      if (unit === main && at === 0) return { index: 0 };
      const value = evaluate(unit, expression);
      return isMutable ? { index: mutableGlobals.push(value) - 1 } : { value };
    }),
  ];
  return {
    resolve,
    named: (name) => {
      const found = find(main, name);
      assert(found !== undefined, `the engine has a function ${name}`);
      return found;
    },
    table,
    globals: new Map(units.map((unit) => [unit, globalsOf(unit)])),
    mutableGlobals,
    data: units.flatMap((unit) =>
      unit.data.map(({ at, bytes }) => ({ at: evaluate(unit, at), bytes })),
    ),
    stack: { low, high },
  };
}

type FunctionSymbols = Pick<Layout, 'resolve'> & {
  readonly find: (from: Unit, name: string) => UnitFunction | undefined;
};

function functionSymbols(main: Unit, sides: readonly [Unit, ...Unit[]]): FunctionSymbols {
  const [system] = sides;
  const functions = new Map(
    [main, ...sides].map((unit) => [
      unit,
      unit.functions.map((type, index): UnitFunction => ({ unit, index, type })),
    ]),
  );
  const defined = (unit: Unit, name: string): UnitFunction | undefined => {
    const index = unit.exportedFunctions.get(name) ?? -1;
    return index < unit.imports.length ? undefined : functions.get(unit)![index];
  };
  const find: FunctionSymbols['find'] = (from, name) =>
    defined(system, name) ?? defined(main, name) ?? defined(from, name);
  const replaced = new Map(
    [...system.exportedFunctions.keys()]
      // Each unit has its own initializers.
      .filter((name) => !name.startsWith('__wasm_'))
      .map((name) => [defined(main, name), defined(system, name)]),
  );
  const resolve: Layout['resolve'] = (unit, index) => {
    const own = functions.get(unit)![index]!;
    const wanted = unit.imports[index];
    if (unit === system && wanted?.module !== 'env') return own;
    const found =
      wanted === undefined
        ? replaced.get(own)
        : find(unit, wanted.module === 'env' ? wanted.name : `wasi_${wanted.name}`);
    if (found === undefined) return own;
    assert(found.type.key === own.type.key, `${wanted?.name ?? index} has the expected type`);
    return found;
  };
  return { resolve, find };
}
