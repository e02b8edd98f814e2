/** The command `node compare`: queries several nodes and reports any that are wrong or behind. */

import { bareDigits } from '../../base/saved-text.ts';
import { resultDocument } from '../../verifier/document.ts';
import { openClient, trustFileOption } from '../connection/connect.ts';
import { sandboxFor } from '../connection/sandbox.ts';
import { defineCommand } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { table } from '../frame/output.ts';
import { readTrust } from '../verify/read-proof.ts';

const nodeCountMax = 32;

export const nodeCompare = defineCommand({
  name: 'node compare',
  summary: 'Compare several nodes’ proofs, and report nodes that are wrong or behind.',
  examples: [
    [
      'anwansi node compare --api https://a.example --api https://b.example --trust trust.json',
      'Do they have the same chain? Add --job ID for the result of a job.',
    ],
  ],
  options: {
    api: { kind: 'repeated', placeholder: 'URL', describe: 'URL of a node. Repeat for each node.' },
    trust: trustFileOption('Your trust file (required).'),
    job: { kind: 'text', placeholder: 'ID', describe: 'The whole id of a job that has ended.' },
    tokenFile: {
      kind: 'source',
      placeholder: 'FILE',
      describe: 'File with the API token of the first node. The others get none.',
    },
  },
  run: async (context, { api, trust: trustName, job: given, tokenFile }) => {
    const job = given && bareDigits(given);
    const { output, signal } = context;
    if (api.length < 2 || api.length > nodeCountMax)
      throw usageError(`expected 2 to ${nodeCountMax} nodes`, 'Give --api URL for each.');
    if (trustName === undefined)
      throw usageError(
        'missing --trust',
        'Add --trust FILE or --trust dev, so that the nodes’ answers can be verified.',
      );
    if (job !== undefined && !/^[0-9a-f]{64}$/.test(job))
      throw usageError(
        '--job is not a full job id',
        '`anwansi job show JOB` prints its 64 digits.',
      );
    const { compareNodes } = await import('../../client/compare-nodes.ts');
    const { createClient } = await import('../../client/http/http.ts');
    const clients = [
      await openClient({ api: api[0], tokenFile }, context),
      ...api.slice(1).map((url) => createClient({ url, retries: 1 })),
    ];
    const trust = (await readTrust(trustName, context))!;
    const sandbox = job === undefined ? {} : { executor: await sandboxFor(context) };
    const found = await compareNodes(clients, { trust, job, signal, ...sandbox });
    const { nodes, block } = found;
    const result = found.job?.result ? resultDocument(found.job.result, null) : null;
    const lines = [
      table([
        ['node', 'height', 'verdict', 'why'],
        ...nodes.map((one) => [one.url, `${one.height ?? ''}`, one.verdict, one.reason ?? '']),
      ]),
      ...(block === null ? [] : [`state root ${block.stateRoot} at height ${block.height}`]),
      ...(found.job === null ? [] : [`job root   ${found.job.root}`]),
    ];
    output.result({ nodes, block, job: found.job && { ...found.job, result } }, lines.join('\n'));
    if (nodes.some(({ verdict }) => verdict === 'wrong')) return exitCodes.refuted;
    return nodes.every(({ verdict }) => verdict === 'agrees') ? undefined : exitCodes.inconclusive;
  },
});
