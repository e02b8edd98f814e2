/** The command `node rules`: shows which seats are ready for new rules, or marks this validator as ready. */

import { hex } from '../../../protocol/bytes.ts';
import { nullIfError, ProtocolError } from '../../../protocol/errors.ts';
import { poll } from '../../base/async.ts';
import { nativeKeys } from '../../base/crypto.ts';
import { operatorPaths } from '../../base/paths.ts';
import { warnIfUnreleased } from '../../base/unreleased-rules.ts';
import type { Client, EpochView } from '../../client/http/http.ts';
import { genesisOf } from '../../validator/operator/genesis.ts';
import { readKey } from '../../validator/operator/keys.ts';
import { nodeOptions, openClient, toCliError } from '../connection/connect.ts';
import { dataDirectory, dataDirOption, ownNodeOptions } from '../connection/data-directory.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { ownText, rulesLines } from './rules-lines.ts';

/**
 * How many times to poll a running node until it has read the file, and the interval in milliseconds.
 */
const polling = { count: 12, ms: 250 };

export const nodeRules = defineCommand({
  name: 'node rules',
  summary: 'Show or declare readiness for a protocol upgrade.',
  examples: [
    ['anwansi node rules', 'Show the protocol version and which validators are ready to upgrade.'],
    ['anwansi node rules --ready 8', 'Run this on the validator’s computer.'],
    ['anwansi node rules --ready none', 'Withdraw the declaration.'],
  ],
  options: {
    ready: {
      kind: 'text',
      placeholder: 'N',
      describe: 'Protocol version that this validator is ready for, or `none`.',
    },
    ...nodeOptions,
    dataDir: dataDirOption,
  },
  ignoresSaved: ownNodeOptions,
  run: async (context, values) => {
    const { output, signal } = context;
    const directory = dataDirectory(context, values.dataDir);
    const requested = values.ready === undefined ? undefined : parseReady(values.ready);
    const client = await openClient(values, context);
    if (requested === undefined) {
      const seen = await rulesAt(client, signal).catch(async (error: unknown) => {
        await noteKept(directory, context);
        throw await toCliError(error);
      });
      output.result(rulesData(seen), rulesLines(seen).join('\n'));
      return undefined;
    }
    const owner = await keepReady(directory, requested);
    if (requested !== null) warnIfUnreleased(requested, output.warn);
    const seen = await takenUp(client, owner, requested, signal);
    if (seen === null)
      output.note(
        `the node does not answer at ${client.url}; the setting takes effect when it starts`,
      );
    if (requested === null)
      output.note(
        'what this seat has signed already still counts for the next epoch, or without epochs for up to an hour',
      );
    const kept = [`this node ${ownText(requested)}`];
    output.result(
      { ...(seen === null ? {} : rulesData(seen)), own: requested },
      (seen === null ? kept : rulesLines(seen, requested)).join('\n'),
    );
  },
});

function parseReady(text: string): number | null {
  if (text === 'none') return null;
  if (/^[1-9]\d{0,2}$/.test(text)) return Number(text);
  throw usageError(
    `--ready takes a version of the rules or \`none\`, not ${JSON.stringify(text)}`,
    '`anwansi node rules` shows the versions.',
  );
}

/** The key and network of a data directory's validator, in hexadecimal. */
type ReadyOwner = { readonly key: string; readonly network: string };

/**
 * Saves the version that the validator is ready for.
 * @throws OperatorError unless the directory belongs to a validator whose network can switch to it
 */
async function keepReady(directory: string | null, version: number | null): Promise<ReadyOwner> {
  const { checkUpgrade, writeReady } = await import('../../validator/operator/rules-readiness.ts');
  const paths = await operatorPaths(directory);
  const { publicKey } = nativeKeys(await readKey(paths, paths.seatKey));
  const { genesis, network } = await genesisOf(paths, null);
  if (version !== null) checkUpgrade(genesis, version);
  await writeReady(paths, version);
  return { key: hex(publicKey), network: hex(network) };
}

/** Prints the saved readiness of a node that is not responding. */
async function noteKept(directory: string | null, { output }: Context): Promise<void> {
  const { readReady } = await import('../../validator/operator/rules-readiness.ts');
  const version = await operatorPaths(directory)
    .then(readReady)
    .catch(() => null);
  if (version !== null) output.note(`the validator of this data directory ${ownText(version)}`);
}

type SeenRules = { readonly network: string; readonly version: number; readonly epoch: EpochView };

async function rulesAt(client: Client, signal: AbortSignal): Promise<SeenRules> {
  const [status, epoch] = await Promise.all([client.status({ signal }), client.epoch({ signal })]);
  const version = epoch.rules?.version ?? status.rules;
  return { network: status.network, version, epoch };
}

/**
 * Waits until the node has read the file, and returns its view of the rules. Returns null if the node
 * is not running or a different node responds.
 */
async function takenUp(
  client: Client,
  { key, network }: ReadyOwner,
  requested: number | null,
  signal: AbortSignal,
): Promise<SeenRules | null> {
  const check = async (checks: number): Promise<SeenRules | null | undefined> => {
    const seen = await rulesAt(client, signal).catch(nullIfError(ProtocolError));
    if (seen?.network !== network || seen.epoch.own !== key) return null;
    return seen.epoch.rules?.own === requested || checks === polling.count ? seen : undefined;
  };
  return poll(check, { intervalMs: polling.ms, signal });
}

function rulesData({ version, epoch: { rules, ends } }: SeenRules) {
  return { ...rules, version, begins: ends };
}
