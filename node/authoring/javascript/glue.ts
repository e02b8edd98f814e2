/** The WebAssembly functions that a network calls, which pass strings to the functions of the prelude. */

import {
  constant,
  type Instructions,
  typeCodes,
  unsigned,
} from '../../program/linker/instructions.ts';
import type { OwnFunction } from '../../program/linker/link.ts';
import type { OpenedEngine } from './engine.ts';
import {
  add,
  findEnd,
  get,
  load,
  set,
  store,
  subtract,
  tee,
  unless,
  unreachable,
  when,
} from './instructions.ts';

const { i32, i64 } = typeCodes;

/** Addresses of values in the engine's memory. */
export type GlueAddresses = {
  readonly runtime: number;
  readonly context: number;
  /** The value `undefined`. */
  readonly nothing: number;
  /** Room for the arguments of a call: three addresses. */
  readonly operands: number;
  /** The functions of the prelude, by their names. */
  readonly functions: ReadonlyMap<string, number>;
  /** The source of a script that some functions evaluate before they call the author's code. */
  readonly script: {
    readonly at: number;
    readonly length: number;
    readonly title: number;
    readonly callers: readonly string[];
  } | null;
};

/**
 * Where a function leaves the address of an exception before it traps. The engine uses no address
 * that low.
 */
const thrownAt = 16;

/**
 * The engine throws when only this much stack is left. The reserve is for building the error message.
 */
export const stackReserveBytes = 2 ** 16;
/** While it explains a failure, it keeps only this much. */
const lastReserveBytes = 2 ** 12;

/** Generators of the code that calls the engine and the prelude. */
function engineCalls(
  indexes: ReadonlyMap<string, number>,
  { context, nothing, operands, functions, script }: GlueAddresses,
) {
  const call = (name: string, ...values: readonly Instructions[]): Instructions => [
    ...values.flat(),
    ...[0x10, ...unsigned(indexes.get(name)!)],
  ];
  /** Calls a function of the prelude, and stores the address of its result in the local `to`. */
  const callPrelude = (name: string, values: readonly Instructions[], to: number): Instructions => [
    ...values.flatMap((value, at) => store(operands + 4 * at, value)),
    ...call(
      'QTS_Call',
      ...[constant(context), constant(functions.get(name)!), constant(nothing)],
      ...[constant(values.length), constant(operands)],
    ),
    ...set(to),
  ];
  /** Traps if the call threw an exception. */
  const orTrap = (result: number, thrown: number): Instructions => [
    ...call('QTS_ResolveException', constant(context), get(result)),
    ...tee(thrown),
    ...when([...store(thrownAt, get(thrown)), ...unreachable]),
  ];
  const loadScript = (name: string, to: number, thrown: number): Instructions => {
    if (script?.callers.includes(name) !== true) return [];
    // Evaluate it as a module, without detecting its kind.
    const given = [context, script.at, script.length, script.title, 0, 1].map(constant);
    return [
      ...[...call('QTS_Eval', ...given), ...set(to), ...orTrap(to, thrown)],
      ...[...callPrelude('connect', [get(to)], to), ...orTrap(to, thrown)],
    ];
  };
  const textAt = (pointer: number): Instructions =>
    call('QTS_NewString', constant(context), get(pointer));
  /** Returns a NUL-terminated string as `pointer << 32 | length`. */
  const returnText = (value: number, end: number): Instructions => [
    ...call('QTS_GetString', constant(context), get(value)),
    ...tee(value),
    // The engine had no memory for it.
    ...unless(unreachable),
    ...findEnd(value, end),
    ...[...get(value), 0xad, 0x42, 32, 0x86],
    ...[...get(end), ...get(value), ...subtract, 0xad, 0x84],
  ];
  return { call, callPrelude, orTrap, loadScript, textAt, returnText };
}

/**
 * Generates the functions of the ABI for which the addresses have a function of the prelude, and `explain_trap`.
 */
export function glue(
  { functions: indexes, stackBytes }: OpenedEngine,
  addresses: GlueAddresses,
): OwnFunction[] {
  const { runtime, context, functions } = addresses;
  const { call, callPrelude, orTrap, loadScript, textAt, returnText } = engineCalls(
    indexes,
    addresses,
  );
  const parameters = 0;
  const second = 2;
  const buffer = call('QTS_NewArrayBuffer', constant(context), get(second), get(second + 1));
  const ofTwoTexts = (name: string, values: readonly Instructions[]): OwnFunction => ({
    name: `anw_${name}`,
    parameters: [i32, i32, i32, i32],
    results: [i64],
    locals: 2,
    code: [
      ...loadScript(name, 4, 5),
      ...[...callPrelude(name, values, 4), ...orTrap(4, 5), ...returnText(4, 5)],
    ],
  });
  const withSeed = (name: string, values: readonly Instructions[]): OwnFunction => ({
    name: `anw_${name}`,
    parameters: [i32, i32, i32, i32, i32],
    results: [i64],
    locals: 2,
    code: [
      ...loadScript(name, 5, 6),
      ...callPrelude(
        'seed',
        [call('QTS_NewArrayBuffer', constant(context), get(4), constant(32))],
        5,
      ),
      ...[...callPrelude(name, values, 5), ...orTrap(5, 6), ...returnText(5, 6)],
    ],
  });
  const encoding = (): OwnFunction[] => [
    withSeed('encode', [textAt(second), textAt(parameters), buffer]),
    withSeed('decode', [textAt(second), textAt(parameters)]),
  ];
  const mapping = (): OwnFunction[] => [
    ofTwoTexts('map', [textAt(second), textAt(parameters), buffer]),
    ofTwoTexts('combine', [textAt(0), textAt(second)]),
  ];
  const transacting = (): OwnFunction[] => [
    {
      name: 'anw_transact',
      parameters: [i32, i32],
      results: [i64],
      locals: 2,
      code: [
        ...loadScript('transact', 2, 3),
        ...[...callPrelude('transact', [textAt(0)], 2), ...orTrap(2, 3), ...returnText(2, 3)],
      ],
    },
    {
      name: 'explain_log',
      parameters: [],
      results: [i64],
      locals: 2,
      code: [...callPrelude('log', [], 0), ...returnText(0, 1)],
    },
  ];
  const generating: OwnFunction[] = [
    {
      name: 'anw_count',
      parameters: [i32, i32],
      results: [i64],
      locals: 2,
      code: [
        ...loadScript('count', 2, 3),
        ...[...callPrelude('count', [textAt(parameters)], 2), ...orTrap(2, 3)],
        // The prelude has checked that this is an integer.
        ...[...call('QTS_GetFloat64', constant(context), get(2)), 0xb0],
      ],
    },
    {
      // An item's content is its own index.
      name: 'anw_item',
      parameters: [i32, i32, i64],
      results: [i64],
      locals: 2,
      code: [
        ...call('QTS_NewFloat64', constant(context), [...get(2), 0xb9]),
        ...set(3),
        ...returnText(3, 4),
      ],
    },
  ];
  return [
    { name: 'anw_abi_v1', parameters: [], results: [], locals: 0, code: [] },
    {
      name: 'anw_alloc',
      parameters: [i32],
      results: [i32],
      locals: 1,
      code: [
        // The host's bytes will be read as a string, so add a terminating zero byte.
        ...call('malloc', [...get(0), ...constant(1), ...add]),
        ...[...tee(1), ...unless(unreachable)],
        ...[...get(1), ...get(0), ...add, ...constant(0), 0x3a, 0, 0, ...get(1)],
      ],
    },
    ...(functions.has('map') ? mapping() : []),
    ...(functions.has('render')
      ? [ofTwoTexts('render', [textAt(second), textAt(parameters)])]
      : []),
    ...(functions.has('transact') ? transacting() : []),
    ...(functions.has('count') ? generating : []),
    ...(functions.has('encode') ? encoding() : []),
    {
      name: 'explain_trap',
      parameters: [],
      results: [i64],
      locals: 2,
      code: [
        // After a stack overflow little stack is left, so use the reserve.
        ...call(
          'QTS_RuntimeSetMaxStackSize',
          constant(runtime),
          constant(stackBytes - lastReserveBytes),
        ),
        ...load(thrownAt),
        ...[0x04, 0x40, ...callPrelude('explain', [load(thrownAt)], 0)],
        ...[0x05, ...callPrelude('where', [], 0), 0x0b],
        ...returnText(0, 1),
      ],
    },
  ];
}
