/** Connects the engine's host function to the import through which a transaction reads rows. */
import { assert } from '../../../protocol/assert.ts';
import { joinBytes } from '../../../protocol/bytes.ts';
import { rowValueBytesMax } from '../../../protocol/table/row.ts';
import { readImport } from '../../../protocol/wasm/abi.ts';
import { form } from '../../../protocol/wasm/opcodes.ts';
import { call, constant, type Instructions, typeCodes } from '../../program/linker/instructions.ts';
import type { LinkableEngine } from '../../program/linker/link.ts';
import { bodyOf, edited, openModule } from '../../program/linker/module.ts';
import {
  add,
  findEnd,
  get,
  set,
  subtract,
  tee,
  unless,
  unreachable,
  when,
} from './instructions.ts';

const { i32 } = typeCodes;
/** The type of `qts_host_call_function`, which the engine calls for a function from `QTS_NewFunction`. */
const hostFunctionType = `${[i32, i32, i32, i32, i32]}>${i32}`;

/** The index of that function, which is one of the engine's imports. */
export function hostFunctionIndex({ bytes, stubs }: LinkableEngine): number {
  const { types, functions } = openModule(bytes);
  const found = [...stubs.keys()].filter((at) => types[functions[at]!]!.key === hostFunctionType);
  assert(found.length === 1, 'the engine is the version that is expected');
  return found[0]!;
}

/** The body of that function. It takes the request as a string, and returns the answer as one. */
function hostFunction(functions: ReadonlyMap<string, number>): Instructions {
  // A stub has no locals, so it reuses the parameters that it does not need.
  const context = 0;
  const request = 1;
  const requestBytes = 2;
  const answer = 3;
  const answerBytes = 4;
  const firstArgument = answer;
  const engine = (name: string, ...values: readonly Instructions[]): Instructions => [
    ...values.flat(),
    ...call(functions.get(name)!),
  ];
  const read = (room: Instructions): Instructions => [
    ...engine('malloc', [...room, ...constant(1), ...add]),
    ...[...tee(answer), ...unless(unreachable)],
    ...[...get(request), ...get(requestBytes), ...get(answer), ...room, ...call(0)],
    ...set(answerBytes),
  ];
  const isLonger = [...get(answerBytes), ...constant(rowValueBytesMax), 0x4b];
  const storeZero = [...constant(0), 0x3a, 0, 0];
  return [
    ...engine('QTS_GetString', get(context), get(firstArgument)),
    ...[...tee(request), ...unless(unreachable)],
    ...findEnd(request, requestBytes),
    ...[...get(requestBytes), ...get(request), ...subtract, ...set(requestBytes)],
    ...read(constant(rowValueBytesMax)),
    ...[...isLonger, ...when([...engine('free', get(answer)), ...read(get(answerBytes))])],
    ...[...get(answer), ...get(answerBytes), ...add, ...storeZero],
    ...engine('QTS_NewString', get(context), get(answer)),
    ...engine('free', get(answer)),
    ...engine('QTS_FreeCString', get(context), get(request)),
  ];
}

/** An import must be function 0. That is the engine's handler of failed assertions, so its calls become traps. */
export function withReadImport(
  engine: LinkableEngine,
  functions: ReadonlyMap<string, number>,
): LinkableEngine {
  const module = openModule(engine.bytes);
  const isExpected = engine.stubs[0]!.join() === unreachable.join() && module.escaping[0] === 0;
  assert(isExpected, 'the engine is the version that is expected');
  const bodies = engine.bodies.map((body, at) => {
    if (!Buffer.from(body.buffer, body.byteOffset, body.length).includes(Buffer.from(call(0))))
      return body;
    const { locals, code } = edited(
      bodyOf(module, module.importedFunctions + at, body),
      ({ kind, index }) => (kind === form.call && index === 0 ? unreachable : undefined),
    );
    return joinBytes([locals, code]);
  });
  return {
    bytes: engine.bytes,
    bodies,
    stubs: engine.stubs.with(hostFunctionIndex(engine), hostFunction(functions)),
    imported: { ...readImport, parameters: [i32, i32, i32, i32], results: [i32] },
  };
}
