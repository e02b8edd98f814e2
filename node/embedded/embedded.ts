/**
 * Entry point of `anwansi/embedded`: an in-process development network for `anwansi/client`.
 *
 * This folder is the only place that connects a client directly to a node:
 *
 * - `../validator/runtime/dev-network.ts` starts the validators, with publicly known keys.
 * - `local-node.ts` creates the first validator's HTTP API, and a client that calls it without a socket.
 *
 * A job on an embedded network therefore takes the same path as one on a remote node, with the same
 * checks. Its receipts show that a program works, but prove nothing to others, because anyone can sign
 * with these keys. All data is stored in a temporary folder, which `stop` removes.
 */
import { randomBytes } from 'node:crypto';
import { defaultRules, isKnownVersion, latestRules } from '../../protocol/versions.ts';
import { defaultHost, defaultSeatCount } from '../base/defaults.ts';
import { checkNewNetworkRules } from '../base/new-network-rules.ts';
import { checkNodeVersion } from '../base/node-version.ts';
import { warnIfUnreleased } from '../base/unreleased-rules.ts';
import type { Client } from '../client/http/http.ts';
import { folderFiles } from '../program/files.ts';
import type { FiledExecutor } from '../sandbox/executor/thread.ts';
import { originsSchema } from '../validator/api/origins.ts';
import { startEmbedded } from '../validator/runtime/dev-network.ts';
import { localApi, localNode } from './local-node.ts';

/** A running network. Spread it into the options of `run`, `sql` or `exec`. */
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
 * Starts validators with publicly known keys, connected over loopback.
 * @throws RangeError; NODE_TOO_OLD; NETWORK_RULES_TOO_OLD; ExecutorError if this computer cannot run the sandbox
 * @example
 * ```ts
 * import { run } from 'anwansi/client';
 * import { startNetwork } from 'anwansi/embedded';
 *
 * const network = await startNetwork({ seats: 4 });
 * try {
 *   const input = new TextEncoder().encode('to be or not to be');
 *   const { text } = await run('wordcount', { ...network, input });
 *   console.log(text()); // {"be":2,"not":1,"or":1,"to":2}
 * } finally {
 *   await network.stop();
 * }
 * ```
 */
export async function startNetwork({
  seats = defaultSeatCount,
  rules = defaultRules,
  origins = [],
}: {
  /** Number of validators, 4 to 31 (default: 7). */
  readonly seats?: number;
  /** Version of the network's rules, 7 or later (default: 7). */
  readonly rules?: number;
  /** Web origins whose pages may read. With any, the API listens on loopback, at `node.url`. */
  readonly origins?: readonly string[];
} = {}): Promise<EmbeddedNetwork> {
  checkNodeVersion('anwansi/embedded');
  if (!Number.isInteger(seats) || seats < 4 || seats > 31)
    throw new RangeError(`seats: expected 4 to 31, not ${seats}`);
  if (!isKnownVersion(rules))
    throw new RangeError(`rules: expected a version up to ${latestRules()}, not ${rules}`);
  checkNewNetworkRules(rules);
  const listed = originsSchema.safeParse(origins);
  if (!listed.success) throw new RangeError(`origins: ${listed.error.issues[0]!.message}`);
  warnIfUnreleased(rules, (text) => process.emitWarning(text));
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
  const started = { node, executor: { ...network.executor, files }, signal, stop: network.stop };
  if (origins.length === 0) return started;
  try {
    const { startApi } = await import('../validator/api/server.ts');
    const app = localApi(network, listed.data);
    const api = await startApi({
      app,
      host: defaultHost,
      port: 0,
      allowRemote: false,
      log: () => undefined,
    });
    const stop = (): Promise<void> => api.stop().then(network.stop);
    return { ...started, node: { ...node, url: api.address }, stop };
  } catch (error) {
    await network.stop();
    throw error;
  }
}
