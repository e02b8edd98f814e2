/** The commands `collection cut`, `collection input` and `collection prove`. */

import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import { loadProgram } from '../../authoring/load-program.ts';
import { defaultLoss } from '../../base/defaults.ts';
import type { Client } from '../../client/http/http.ts';
import { makeCut, type Sequencer } from '../../extras/collections/cuts.ts';
import { ownKeys, type PriceValues, priceLimit, priceLimitOf } from '../account/keys.ts';
import { keyFile } from '../connection/account-options.ts';
import { askNode, nodeOptions, openClient, shortened, toCliError } from '../connection/connect.ts';
import { findNode } from '../connection/find-node.ts';
import { sandboxFor } from '../connection/sandbox.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { parseLoss, programArgument } from '../frame/options.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { chosenTrust } from '../verify/choose-trust.ts';
import {
  entriesText,
  local,
  machineOption,
  name,
  openNamed,
  printLines,
  trustOption,
} from './collection.ts';

const options = {
  ...local,
  ...nodeOptions,
  keyFile,
  priceLimit,
  trust: trustOption,
  machine: { ...machineOption, default: 'sequencer' },
} as const;

type NetworkAccess = {
  readonly keys: Awaited<ReturnType<typeof ownKeys>>;
  readonly trust: Trust;
  readonly sequencer: Sequencer | undefined;
};

async function accessTo(
  node: Client,
  values: PriceValues & { keyFile: string | undefined; trust: string | undefined; machine: string },
  isOrdered: boolean,
  context: Context,
): Promise<NetworkAccess> {
  const { openAccount } = await import('../../client/machines/machines.ts');
  const { machineOrder } = await import('../../extras/collections/prove.ts');
  const { signal } = context;
  const keys = await ownKeys(await node.genesis({ signal }), values.keyFile, context);
  const trust = await chosenTrust(node, values.trust, context);
  if (!isOrdered) return { keys, trust, sequencer: undefined };
  const account = await openAccount({ node, keys, signal, priceLimit: priceLimitOf(values) });
  return { keys, trust, sequencer: machineOrder(trust, { node, account, name: values.machine }) };
}

export const collectionCut = defineCommand({
  name: 'collection cut',
  summary: 'Make a cut: a fixed set of entries that all peers agree on.',
  examples: [['anwansi collection cut orders', 'Run this on the peer chosen with --order.']],
  arguments: { name },
  options,
  run: async (context, values) => {
    const collection = await openNamed(context, values);
    const cuts = collection.definition.order?.startsWith('machine:')
      ? await askNode(values, context, async (node) =>
          makeCut(collection, (await accessTo(node, values, true, context)).sequencer),
        )
      : await makeCut(collection);
    const { number, id, entries } = cuts.at(-1)!;
    const line = `cut ${number} has ${entriesText(entries.length)}`;
    return printLines(context, { number, id, entries: entries.length }, [line]);
  },
});

export const collectionInput = defineCommand({
  name: 'collection input',
  summary:
    'Upload a cut as the input of a job, and print a reference that you can send to a machine.',
  examples: [['anwansi collection input readings', 'The latest cut, as JSON for `machine send`.']],
  arguments: { name },
  options: {
    ...local,
    ...nodeOptions,
    trust: trustOption,
    cut: {
      kind: 'integer',
      placeholder: 'N',
      describe: 'The number of the cut (default: the latest).',
      min: 1,
      max: Number.MAX_SAFE_INTEGER,
    },
  },
  run: async (context, values) => {
    const collection = await openNamed(context, values);
    const { cutInput, machineOrder } = await import('../../extras/collections/prove.ts');
    const named = await askNode(values, context, async (node) => {
      const sequencer = collection.definition.order?.startsWith('machine:')
        ? machineOrder(await chosenTrust(node, values.trust, context))
        : undefined;
      return cutInput(collection, { cut: values.cut, node, sequencer, signal: context.signal });
    });
    return printLines(context, named, [JSON.stringify(named)]);
  },
});

export const collectionProve = defineCommand({
  name: 'collection prove',
  summary: 'Make a cut, run a program over it as a job, and put the receipt into the collection.',
  examples: [
    [
      'anwansi collection prove readings --program mean',
      'Uses the local node, or a temporary network if none is running.',
    ],
  ],
  arguments: { name },
  options: {
    ...options,
    program: { kind: 'text', placeholder: 'PROGRAM', describe: programArgument },
    params: {
      kind: 'text',
      placeholder: 'JSON',
      describe: 'Its parameters. Default for a program that takes a column: the first one.',
    },
    loss: {
      kind: 'text',
      placeholder: 'P',
      default: defaultLoss,
      describe: 'Accepted probability of a wrong result.',
    },
    receipt: { kind: 'target', placeholder: 'FILE', describe: 'Also save the receipt as a file.' },
  },
  run: async (context, values) => {
    const { output, resolvePath } = context;
    if (values.program === undefined) throw usageError('missing --program', 'Add --program mean.');
    const loss = Number(`1e-${parseLoss(values.loss)}`);
    if (values.receipt !== undefined) await checkTarget(values.receipt);
    const { prove } = await import('../../extras/collections/prove.ts');
    const { provedDocument, provedLines } = await import('./print-proof.ts');
    const { bytes: program } = await loadProgram(values.program, resolvePath);
    const collection = await openNamed(context, values);
    const isOrdered = collection.definition.order?.startsWith('machine:') === true;
    const needsNode = isOrdered || (values.keyFile ?? values.trust) !== undefined;
    const { node, failed } = await nodeFor(values, needsNode, context);
    const signal = AbortSignal.any([context.signal, failed]);
    const proving = async () =>
      prove(
        collection,
        { program, params: values.params, loss, name: `collection ${values.name}` },
        {
          ...(await accessTo(node, values, isOrdered, context)),
          node,
          signal,
          executor: await sandboxFor(context),
          onEvent: (event) => {
            if (event.kind === 'prepared') event.notes.forEach(output.warn);
            if (event.kind === 'submitting') output.note(`job ${shortened(event.job)} is running`);
          },
        },
      );
    const proved = await proving().catch(async (error: unknown) => {
      throw await toCliError(error);
    });
    if (values.receipt !== undefined) await writeTarget(values.receipt, proved.receipt);
    const document = provedDocument(values.program, proved);
    return printLines(context, document, provedLines(values.program, proved));
  },
});

/** Connects to the given node, or else the local node, or else starts an embedded network. */
export async function nodeFor(
  values: { readonly api: string | undefined; readonly tokenFile: string | undefined },
  needsNode: boolean,
  context: Context,
): Promise<{ readonly node: Client; readonly failed: AbortSignal }> {
  if (values.api !== 'embedded') {
    const isNamed = values.api !== undefined || needsNode;
    const node = await (isNamed ? openClient : findNode)(values, context);
    if (node !== null) return { node, failed: context.signal };
  }
  const { startNetwork } = await import('../job/embedded-network.ts');
  const { localNode } = await import('../../embedded/local-node.ts');
  const networkOptions = { seats: 7, faulty: 0, fault: null, seed: null, seatsCheckLaws: true };
  return localNode(await startNetwork(networkOptions, context));
}

export const collectionProofCommands = [collectionCut, collectionInput, collectionProve];
