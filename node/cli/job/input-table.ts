/** Opens a table of the network for the option `--table` of `run` and `sql`. */
import type { EngineContext } from '../../client/jobs/engine.ts';
import { namedTable, openSession } from '../../client/tables/tables.ts';
import { ownKeys } from '../account/keys.ts';
import { askNode } from '../connection/connect.ts';
import { sandboxFor } from '../connection/sandbox.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { tableOfWord } from '../table/open.ts';
import { readTrust } from '../verify/read-proof.ts';
import type { JobValues } from './job-options.ts';

export async function openTable(
  name: string,
  values: JobValues,
  context: Context,
): ReturnType<EngineContext['openTable']> {
  if (values.api === 'embedded')
    throw usageError('an embedded network has no tables', 'Name a node with --api URL.');
  const { signal } = context;
  return askNode(values, context, async (node) => {
    const genesis = await node.genesis({ signal });
    const trust = (await readTrust(values.trust ?? null, context)) ?? undefined;
    const { table, isOwn } = await tableOfWord(name, genesis);
    const keys = isOwn ? await ownKeys(genesis, values.keyFile, context) : undefined;
    const session = await openSession({
      node,
      keys,
      trust,
      signal,
      executor: () => sandboxFor(context),
    });
    return { session, address: namedTable(session, table) };
  });
}
