/** Links Emscripten modules statically, which Emscripten's JavaScript loader does at run time. */

import { assert } from '../../../../protocol/assert.ts';
import {
  bulkOp,
  call,
  constant,
  type Instructions,
  op,
  stub,
  typeCodes,
  unsigned,
} from '../../../program/linker/instructions.ts';
import { type Layout, layOut, type UnitFunction } from './layout.ts';
import { type Relocation, relocate } from './relocate.ts';
import type { Unit, UnitImport, UnitType } from './unit.ts';

/** The linked code, with the initial state of its memory and globals. */
export type LinkedCode = Pick<Layout, 'data' | 'stack' | 'mutableGlobals'> & {
  readonly types: readonly UnitType[];
  /** The WASI functions that the system layer calls. They are the first functions. */
  readonly imports: readonly UnitImport[];
  /** The type index of each function. */
  readonly functions: readonly number[];
  readonly bodies: readonly Uint8Array[];
  /** The function in each slot of the table, starting with slot 1. */
  readonly table: readonly number[];
  readonly exports: ReadonlyMap<string, number>;
  /** The exports that relocate data and run constructors, in the order to call them. */
  readonly initializers: readonly string[];
};

/** The system layer imports `read_NAME` for each passive data segment. */
export const segmentNames = ['snapshot', 'library', 'archive'] as const;
const notImplemented = -52;

/** Leaves out the functions that neither the table nor an export can reach. */
export function linkUnits(
  main: Unit,
  sides: readonly [Unit, ...Unit[]],
  exportNames: readonly string[],
): LinkedCode {
  const [system] = sides;
  const { resolve, named, globals, table: slots, ...initial } = layOut(main, sides);
  const types = new Numbering<UnitType>((type) => type.key);
  const functions = new Numbering<UnitFunction>((target) => target);
  const callNamed = (name: string): Instructions => call(functions.add(named(name)));
  const fail: Relocation['fail'] = (name) => [...callNamed(name), op.unreachable];
  const relocation = (unit: Unit): Relocation => ({
    call: (index) => call(functions.add(resolve(unit, index))),
    type: (index) => types.add(unit.types[index]!),
    global: (opcode, index) => {
      const placed = globals.get(unit)![index]!;
      if ('index' in placed) return [opcode, ...unsigned(placed.index)];
      assert(opcode === op.globalGet, 'a constant is never set');
      return constant(placed.value);
    },
    bulk: (name) => (unit === system ? undefined : callNamed(name)),
    fail,
  });

  const imports = system.imports.filter(({ module }) => module.startsWith('wasi'));
  for (const one of imports) functions.add(resolve(system, system.imports.indexOf(one)));
  const table = slots.slice(1).map((target) => functions.add(target));
  const exports = new Map(exportNames.map((name) => [name, functions.add(named(name))]));
  const initializers: string[] = [];
  for (const step of ['start', '__wasm_apply_data_relocs', '__wasm_call_ctors'])
    for (const [at, unit] of [main, ...sides].entries()) {
      const index = step === 'start' ? unit.start : (unit.exportedFunctions.get(step) ?? null);
      if (index === null) continue;
      initializers.push(`${step} ${at}`);
      exports.set(`${step} ${at}`, functions.add(resolve(unit, index)));
    }

  const bodies: Uint8Array[] = [];
  // Copying a body adds its callees to the list.
  for (let at = imports.length; at < functions.list.length; at++) {
    const { unit, index } = functions.list[at]!;
    const missing = unit.imports[index];
    bodies.push(
      missing === undefined
        ? relocate(unit.bodies[index - unit.imports.length]!, relocation(unit))
        : stub(stubCode(missing.name) ?? fail('no_javascript')),
    );
  }
  return {
    ...initial,
    functions: functions.list.map(({ type }) => types.add(type)),
    types: types.list,
    imports,
    bodies,
    table,
    exports,
    initializers,
  };
}

/** The code for an import that no unit defines; null if calling it should fail the item. */
function stubCode(name: string): Instructions | null {
  const segment = segmentNames.findIndex((one) => name === `read_${one}`);
  if (segment >= 0) {
    const operands = [0, 1, 2].flatMap((local) => [op.localGet, local]);
    return [...operands, op.bulk, bulkOp.memoryInit, segment, 0];
  }
  // Pyodide asks JavaScript first, and takes the ordinary path if the answer is null or 0.
  if (/^(_maybe_|__hiwire_deduplicate_new|Jsv_GetError_import)/.test(name))
    return [op.refNull, typeCodes.externref];
  if (/^(_try_|_Py_CheckEmscriptenSignals)/.test(name)) return constant(0);
  if (/^(__syscall_|_m(map|unmap|sync)_js|_setitimer_js|_emscripten_system)/.test(name))
    return constant(notImplemented);
  return null;
}

/** Numbers values in the order in which they are first added. */
class Numbering<T> {
  readonly list: T[] = [];
  readonly #numbers = new Map<unknown, number>();
  readonly #keyOf: (value: T) => unknown;

  constructor(keyOf: (value: T) => unknown) {
    this.#keyOf = keyOf;
  }

  add(value: T): number {
    const key = this.#keyOf(value);
    if (!this.#numbers.has(key)) this.#numbers.set(key, this.list.push(value) - 1);
    return this.#numbers.get(key)!;
  }
}
