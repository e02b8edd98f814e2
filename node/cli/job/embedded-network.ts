/** Starts the network inside a command, and connects to it. */

import { randomBytes } from 'node:crypto';
import { utf8 } from '../../../protocol/bytes.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import type { AdversaryName } from '../../../protocol/job/job.ts';
import type { NetworkParameters } from '../../../protocol/ledger/genesis.ts';
import { faultyMax } from '../../../protocol/params.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { nativeKeys, nativeSuite } from '../../base/crypto.ts';
import { warnIfUnreleased } from '../../base/unreleased-rules.ts';
import { ApiError } from '../../client/http/error.ts';
import type { Client } from '../../client/http/http.ts';
import { type Gateway, remoteGateway } from '../../client/jobs/gateway.ts';
import type { Auditor } from '../../client/jobs/plan.ts';
import type { Submitter } from '../../client/jobs/prepare.ts';
import { countExecuted, type Executed, localNode } from '../../embedded/local-node.ts';
import type { StoreAccess } from '../../object-store/allowed.ts';
import { ClientError } from '../../program/error.ts';
import { folderFiles } from '../../program/files.ts';
import { type Embedded, startEmbedded } from '../../validator/runtime/dev-network.ts';
import type { FaultName } from '../../validator/runtime/simulated-faults.ts';
import type { Context } from '../frame/command.ts';

/** The settings of an embedded network, including any injected faults. */
export type EmbeddedJobOptions = {
  readonly seats: number;
  readonly faulty: number;
  readonly fault: FaultName | null;
  readonly seed: string | null;
  /** Whether the seats check the laws of programs; unnecessary if this process checks them first. */
  readonly seatsCheckLaws: boolean;
  /** The version of the network's rules. Defaults to `defaultRules`. */
  readonly rules?: number | undefined;
  /** That of the job, which decides what the faulty seats can do to it. */
  readonly adversary?: AdversaryName;
  /** Whether the seats use libp2p, as real nodes do. By default they pass messages in memory. */
  readonly overLibp2p?: boolean;
  /** Overrides for the timeouts of a development network. */
  readonly parameters?: Partial<NetworkParameters>;
  /** The object stores that the seats may read. */
  readonly stores?: readonly StoreAccess[];
};

/** Starts the embedded network; it is stopped and removed when the command ends. */
export async function startNetwork(
  options: EmbeddedJobOptions,
  context: Context,
): Promise<Embedded> {
  const { output, onExit } = context;
  const nonce = options.seed === null ? randomBytes(32) : sha256(utf8(options.seed));
  const { seats, faulty, fault, seatsCheckLaws, rules = defaultRules, stores = [] } = options;
  warnIfUnreleased(rules, output.warn);
  const starting = startEmbedded({
    seats,
    faulty,
    fault,
    inMemory: !options.overLibp2p,
    nonce,
    readable: [],
    unchecked: !seatsCheckLaws,
    rules,
    sharesItems: true,
    stores,
    parameters: options.parameters ?? {},
  });
  // Also stop a network that is still starting at Ctrl+C. A network that fails to start stops itself.
  onExit(async () => (await starting.catch(() => null))?.stop());
  const network = await starting;
  const last = Array.from({ length: faulty }, (_, place) => seats - faulty + place);
  if (fault !== null && faulty > 0)
    output.detail(`network of ${seats} validators, ${fault}: seats ${last.join(', ')}`);
  else
    output.detail(`network of ${seats} validators in this process, with public development keys`);
  if (faulty > faultyMax(seats)) {
    const isOutvoted = options.adversary === 'quorum' && faulty < quorum(seats);
    const risk = isOutvoted ? 'the job may end without a result' : 'the result may be wrong';
    output.warn(`too many validators are faulty, so ${risk}`);
  }
  return network;
}

/** The network that a job runs on, and what its submitter needs. */
export type JobConnection = Submitter &
  Auditor & {
    /** Fires when the command is interrupted, or the embedded network has failed. */
    readonly signal: AbortSignal;
    readonly node: Client;
    /** URL of the node; null for an embedded network, which ends with the command. */
    readonly url: string | null;
    /** Counts the executions of a job, on an embedded network. */
    readonly executed: ((job: Uint8Array) => Executed) | null;
  };

/** Connects to an embedded network as its first dev account. */
export async function embeddedConnection(
  network: Embedded,
  context: Context,
): Promise<JobConnection> {
  const { executor, scratch, nodes } = network;
  const { node, failed } = localNode(network);
  const signal = AbortSignal.any([context.signal, failed]);
  const files = folderFiles(scratch);
  const gateway = await remoteGateway(node, { files, signal });
  const submit: Gateway['submit'] = (...job) =>
    gateway.submit(...job).catch((error: unknown) => {
      if (!(error instanceof ApiError)) throw error;
      throw new ClientError({ code: 'JOB_REFUSED', refusal: error.code });
    });
  return {
    gateway: { ...gateway, submit },
    executor,
    files,
    signal,
    node,
    url: null,
    keys: nativeKeys(devAccountSeed(0)),
    trust: devTrust,
    suite: nativeSuite,
    executed: countExecuted(nodes),
  };
}
