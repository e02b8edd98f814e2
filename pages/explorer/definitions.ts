/** Finds out whether a table runs a definition, and what that declares. */
import { useRef } from 'preact/hooks';
import { routes } from '../../node/api-schema/routes/routes.ts';
import { bytesType } from '../../node/api-schema/schemas.ts';
import type { TableView } from '../../node/api-schema/table-views.ts';
import { requestTo } from '../../node/client/http/json-request.ts';
import { separator } from '../../node/definition/keys.ts';
import type { DefinitionOutline } from '../../node/definition/outline.ts';
import { type Loading, useLoad } from './load.tsx';
import { transport } from './network.ts';
import { perform } from './start-worker.ts';

/** Remembers the result for a table's latest program. After a failure, a page can try again. */
function perProgram<T>(find: (table: TableView) => Promise<T>): (table: TableView) => Promise<T> {
  const known = new Map<string, { readonly program: string | null; readonly found: T }>();
  return async (table) => {
    const { address, program } = table;
    if (known.get(address)?.program !== program)
      known.set(address, { program, found: await find(table) });
    return known.get(address)!.found;
  };
}

const isDefinitionProgram = perProgram(async ({ address, program }) => {
  const request = requestTo(routes.tableDefinition, { params: { address, cid: program! } });
  const answer = await transport.open({
    ...request,
    method: 'HEAD',
    accept: bytesType,
    expected: 404,
  });
  answer.close();
  return answer.status !== 404;
});

/** This is only the node's word, which decides no more than the layout of a page. */
export async function hasDefinition(table: TableView): Promise<boolean> {
  if (table.deleted || table.program === null || table.separator !== separator) return false;
  return isDefinitionProgram(table).catch(() => false);
}

/** The installed program's own reply to `$describe`. */
export const outlineOf = perProgram(({ address }) => perform('tables.js', 'describe', address));

/** Keeps the earlier result while a new program is examined, so that a deployment does not clear a form. */
function useProgramLoad<T>(
  table: TableView | undefined,
  load: (table: TableView) => Promise<T>,
): Loading<T> {
  const loading = useLoad(`${table?.program}`, async () => table && load(table));
  const last = useRef<T>();
  last.current = loading.data ?? last.current;
  return { ...loading, data: last.current };
}

/** Undefined until it is known. */
export function useHasDefinition({ data, error }: Loading<TableView>): boolean | undefined {
  const found = useProgramLoad(data, hasDefinition);
  return error === undefined ? found.data : false;
}

export function useOutline(table: TableView): Loading<DefinitionOutline> {
  return useProgramLoad(table, outlineOf);
}
