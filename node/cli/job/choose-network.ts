/** Decides whether a job goes to a node or to an embedded network. */

import type { Client } from '../../client/http/http.ts';
import { defaultApi, openClient } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import type { JobNetworks, JobValues } from './job-options.ts';

/** The given node, or one found at the default URL; null for an embedded network. @throws USAGE */
export async function chosenNode(
  values: JobValues,
  find: JobNetworks['find'],
  context: Context,
): Promise<Client | null> {
  const { api, nodes, faulty, fault, seed, rules } = values;
  const own = Object.entries({ nodes, faulty, fault, seed, rules })
    .filter(([, value]) => value !== undefined)
    .map(([name]) => `--${name}`);
  const remote = api !== undefined && api !== 'embedded';
  if (remote && own.length > 0)
    throw usageError(
      `${own.join(', ')} and --api ${api} cannot be used together`,
      `Remove ${own.join(', ')} to use that node, or pass --api embedded for a temporary network.`,
    );
  if (remote) return openClient(values, context);
  // These options need a node.
  const nodeOnlyFlags = [
    ...(values.detach ? ['--detach'] : []),
    ...(values.keyFile === undefined ? [] : ['--key-file']),
    ...(values.trust === undefined ? [] : ['--trust']),
  ];
  const needsNode = nodeOnlyFlags.length > 0;
  const client =
    api === 'embedded' || own.length > 0 ? null : await find(values, context, needsNode);
  if (client !== null) return client;
  if (needsNode)
    throw usageError(
      `${nodeOnlyFlags.join(', ')} cannot be used with an embedded network, which ends with this command`,
      `Choose a running node with --api URL, or start one at ${defaultApi} with \`anwansi dev\`.`,
    );
  return null;
}
