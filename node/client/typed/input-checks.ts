/** Refuses an input with a field that the client declares and the installed program would drop in silence. */
import { unlessThrown } from '../../../protocol/errors.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import type { TableDefinition } from '../../definition/types.ts';
import type { TableMessage } from '../../verifier/tables/batch.ts';
import type { TableAccess } from './access.ts';
import { beforeWrite } from './calls.ts';
import { definitionAdvice, ignoredField, objectsIn, ownShape } from './declared.ts';
import { RefusalError } from './errors.ts';
import { knownOutline } from './outline.ts';

function inputRefusal(
  operations: TableDefinition['operations'],
  outline: DefinitionOutline | null,
  { key, message }: TableMessage,
): RefusalError | null {
  const schema = operations[key]?.input;
  const installed = outline?.shapes?.inputs[key];
  if (schema === undefined || installed === undefined) return null;
  const own = ownShape(schema, 'input');
  if (isSameShape(own, installed)) return null;
  const { input, query, prepare, signed, id } = Object(message);
  const body = signed && unlessThrown(SyntaxError, () => JSON.parse(signed.body));
  for (const object of objectsIn(input ?? query ?? prepare ?? body, [own, installed])) {
    const field = ignoredField(object);
    if (field === undefined) continue;
    const reason = `the table's program would ignore the field ${field}; leave it out, or ${definitionAdvice}`;
    const isFinal = id === undefined && signed === undefined;
    return new RefusalError(key, { refusal: 'invalid-input', reason, isFinal });
  }
  return null;
}

const sameShapes = new WeakMap<object, object>();

/** The usual case, which must cost a call nothing. */
function isSameShape(own: object, installed: object): boolean {
  if (sameShapes.get(own) !== installed && JSON.stringify(own) === JSON.stringify(installed))
    sameShapes.set(own, installed);
  return sameShapes.get(own) === installed;
}

/** A call reads nothing, so it is compared with the program that the client saw last, and a refusal is confirmed. */
export function withInputChecks(
  access: TableAccess,
  operations: TableDefinition['operations'],
): TableAccess {
  let seen = access.firstOutline ?? null;
  const checkInput: TableAccess['checkInput'] = async (opened, line) => {
    seen = await knownOutline(opened);
    const refusal = inputRefusal(operations, seen, line);
    if (refusal !== null) throw refusal;
  };
  const send: TableAccess['send'] = async (line, options) => {
    if (inputRefusal(operations, seen, line) !== null)
      await beforeWrite(async () =>
        checkInput(await access.latest({ signal: options.signal }), line),
      );
    return access.send(line, options);
  };
  return { ...access, checkInput, send };
}
