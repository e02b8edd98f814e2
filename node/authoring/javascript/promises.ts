/** Makes the engine tell the runtime when a call first creates or settles a promise. */
import { assert } from '../../../protocol/assert.ts';
import { joinBytes } from '../../../protocol/bytes.ts';
import { call, constant, typeCodes } from '../../program/linker/instructions.ts';
import type { LinkableEngine } from '../../program/linker/link.ts';
import { bodyOf, edited, openModule } from '../../program/linker/module.ts';
import { drop, get, load, store, when } from './instructions.ts';

const { i32, i64 } = typeCodes;

/**
 * Two words below the engine's data. The runtime sets the flag, and the first promise clears it and calls
 * the function whose address is in `listenerAt`.
 */
export const promiseWatch = { flagAt: 20, listenerAt: 24 };

/**
 * The published engine has no names. To find these indexes in another version, record which functions run
 * for both `new Promise` and an async call, and which for both `resolve` and `reject`.
 */
const watched = [
  { name: 'js_promise_constructor', index: 687, type: `${[i32, i64, i32, i32]}>${i64}` },
  {
    name: 'js_promise_resolve_function_call',
    index: 1007,
    type: `${[i32, i64, i64, i32, i32, i32]}>${i64}`,
  },
];

export function withPromiseWatch(
  engine: LinkableEngine,
  functions: ReadonlyMap<string, number>,
): LinkableEngine {
  const module = openModule(engine.bytes);
  const context = get(0);
  const listener = load(promiseWatch.listenerAt);
  const noArguments = [...constant(0), ...constant(0)];
  const report = Uint8Array.from([
    ...load(promiseWatch.flagAt),
    ...when([
      ...store(promiseWatch.flagAt, constant(0)),
      // The listener is also its own `this`.
      ...[...context, ...listener, ...listener, ...noArguments],
      ...[...call(functions.get('QTS_Call')!), ...drop],
    ]),
  ]);
  const bodies = [...engine.bodies];
  for (const { name, index, type } of watched) {
    const isExpected = module.types[module.functions[index]!]!.key === type;
    assert(isExpected, `the engine has ${name} where it is expected`);
    const at = index - module.importedFunctions;
    const { locals, code } = edited(bodyOf(module, index, bodies[at]), () => undefined);
    bodies[at] = joinBytes([locals, report, code]);
  }
  return { ...engine, bodies };
}
