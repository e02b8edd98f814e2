/** Fetches the signer lists of a network, for deploying a contract and for keeping it up to date. */
import { type EvmHex, evmHex } from '../../../protocol/attest/abi.ts';
import { AttestError } from '../../../protocol/attest/error.ts';
import type { SignedList } from '../../../protocol/attest/formats.ts';
import { signersDigest, updateCall } from '../../../protocol/attest/messages.ts';
import { isEvmSignature } from '../../../protocol/attest/signatures.ts';
import { isSet, updatePath } from '../../../protocol/attest/signer-list.ts';
import { type Genesis, networkId } from '../../../protocol/ledger/genesis.ts';
import { type NodeLists, signedListsCodec } from '../../api-schema/routes/attestations.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { isNotFound } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import { download } from '../http/json-request.ts';
import { transportOf } from '../http/transport.ts';

const daySeconds = 86_400;

const epochSeconds = ({ epochMs }: Genesis): number => (epochMs ? epochMs / 1_000 : daySeconds);

/** Each epoch has only one list, so a list must stay valid for a few epochs. */
export function suggestedLifetime(genesis: Genesis): number {
  return Math.ceil(Math.max(14 * daySeconds, 3 * epochSeconds(genesis)));
}

/** The options of {@link attestSigners}. */
export type SignersOptions = {
  readonly node: Client;
  /** What `epoch()` of your `Anwansi` contract returns. Default: the latest. */
  readonly epoch?: number | undefined;
  readonly signal?: AbortSignal | undefined;
};

/** The arguments for the constructor of `Anwansi.sol`, as the node reports them, and the calls that update it. */
export type ContractSigners = {
  readonly network: EvmHex;
  readonly epoch: number;
  readonly time: number;
  readonly signers: readonly EvmHex[];
  /** The suggested lifetime of a list, in seconds. */
  readonly lifetime: number;
  /** The transactions to send to a contract that is in the given epoch, in this order. */
  readonly updates: readonly { readonly epoch: number; readonly calldata: EvmHex }[];
  readonly warnings: readonly string[];
};

/** The first list has the contract's signers. @throws AttestError ATTEST_NO_SIGNERS */
export async function fetchLists({ node, epoch, signal }: SignersOptions): Promise<NodeLists> {
  const bytes = await download(
    transportOf(node),
    routes.signerLists,
    { query: { epoch } },
    signedListsCodec.bytesMax,
    { signal },
  ).catch((error: unknown) => {
    throw isNotFound(error)
      ? new AttestError('ATTEST_NO_SIGNERS', 'this node is embedded, and has no attestations')
      : error;
  });
  const { lists, peerId } = signedListsCodec.decode(bytes);
  if (lists.length > 0 && lists.at(-1)!.list.epoch >= (epoch ?? 0)) return { lists, peerId };
  const latest = lists.length === 0 ? '' : `; its latest is for epoch ${lists.at(-1)!.list.epoch}`;
  throw new AttestError(
    'ATTEST_NO_SIGNERS',
    `this node has no list of signers${epoch === undefined ? '' : ` for epoch ${epoch}`}${latest}`,
  );
}

export async function contractSigners(options: SignersOptions): Promise<ContractSigners> {
  const { node, signal } = options;
  const [genesis, { lists }] = await Promise.all([node.genesis({ signal }), fetchLists(options)]);
  const network = networkId(genesis);
  const latest = lists.at(-1)!.list;
  const { epoch = latest.epoch } = options;
  const later = lists.slice(1).map(({ list, signatures }) => ({
    list,
    signatures: signatures.filter((one) => isEvmSignature(signersDigest(network, list), one)),
  }));
  const path = updatePath(lists[0]!.list.signers, later);
  const reached = path.at(-1)?.list.epoch ?? epoch;
  const warnings = [...listWarnings(lists, epoch, genesis)];
  if (reached < latest.epoch)
    warnings.push(
      `the contract cannot get beyond epoch ${reached}, because this node has too few signatures for the later lists; try again, or ask another node`,
    );
  return {
    network: evmHex(network),
    ...latest,
    signers: latest.signers.map(evmHex),
    lifetime: suggestedLifetime(genesis),
    updates: path.map(({ list, packed }) => ({
      epoch: list.epoch,
      calldata: evmHex(updateCall(list, packed)),
    })),
    warnings,
  };
}

/** Warns about the two ways in which a contract can stop working permanently. */
export function listWarnings(
  lists: readonly SignedList[],
  epoch: number | undefined,
  genesis: Genesis,
  nowMs = Date.now(),
): readonly string[] {
  const { list } = lists[0]!;
  // Nodes drop unchanged lists, so the time of the contract's list is estimated from an earlier one.
  const age =
    nowMs / 1_000 - list.time - ((epoch ?? list.epoch) - list.epoch) * epochSeconds(genesis);
  const lifetime = suggestedLifetime(genesis);
  const days = (seconds: number): number => Math.floor(seconds / daySeconds);
  const { signers } = lists.at(-1)!.list;
  const setCount = signers.filter(isSet).length;
  return [
    age >= lifetime / 2 &&
      `the contract's list of signers is about ${days(age)} days old; without an update it expires permanently, by default after ${days(lifetime)} days`,
    setCount < signers.length &&
      `only ${setCount} of ${signers.length} validators have published an address; a contract stops working permanently if a third of its list cannot sign, so ask the others to turn on attest_for`,
  ].flatMap((warning) => warning || []);
}
