/**
 * Entry of the package `anwansi/embedded`: a development network in this process, for `runJob`.
 *
 * This folder is the one place where a client meets a node:
 *
 * - `../runtime/embedded.ts` starts the validators, with keys that are public.
 * - `local-node.ts` makes the HTTP API of the first one, and a client that calls it without a socket.
 *
 * So a job on an embedded network takes the same way as one on a remote node, with the same checks.
 * Its receipts show that a program works, and prove nothing to others: anyone can sign with these
 * keys. All data lies in a temporary folder, which `stop` removes.
 */
import { randomBytes } from 'node:crypto';
import { isKnownVersion, latestRules, usualRules } from '../../protocol/versions.ts';
import type { Client } from '../client/http.ts';
import { defaultSeatCount } from '../defaults.ts';
import type { FiledExecutor } from '../executor/thread.ts';
import { checkNodeVersion } from '../node-version.ts';
import { folderFiles } from '../program/files.ts';
import { startEmbedded } from '../runtime/embedded.ts';
import { localNode } from './local-node.ts';

/** A running network. Pass it to `runJob` as its options. */
export type EmbeddedNetwork = {
  readonly node: Client;
  /** Runs programs in sandboxed child processes. */
  readonly executor: FiledExecutor;
  /** Fires when the node has failed. */
  readonly signal: AbortSignal;
  /** Stops the network and deletes its data. */
  readonly stop: () => Promise<void>;
};

/**
 * Starts validators with public keys, connected over loopback.
 * @throws RangeError; NODE_TOO_OLD; ExecutorError if this machine cannot run the sandbox
 */
export async function startNetwork({
  seats = defaultSeatCount,
  rules = usualRules,
}: {
  /** Number of validators, 4 to 31 (default: 7). */
  readonly seats?: number;
  /** Version of the network's rules, 1 to 4 (default: 4). */
  readonly rules?: number;
} = {}): Promise<EmbeddedNetwork> {
  checkNodeVersion('anwansi/embedded');
  if (!Number.isInteger(seats) || seats < 4 || seats > 31)
    throw new RangeError(`seats: expected 4 to 31, not ${seats}`);
  if (!isKnownVersion(rules))
    throw new RangeError(`rules: expected 1 to ${latestRules()}, not ${rules}`);
  const nonce = randomBytes(32);
  const network = await startEmbedded({
    seats,
    faulty: 0,
    fault: null,
    nonce,
    readable: [],
    rules,
    sharesItems: true,
  });
  const { node, failed: signal } = localNode(network);
  const files = folderFiles(network.scratch);
  return { node, executor: { ...network.executor, files }, signal, stop: network.stop };
}
