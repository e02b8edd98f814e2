/** Fetches the signer lists of a network, for deploying a contract and for keeping it up to date. */
import { type EvmHex, evmHex } from '../../../protocol/attest/abi.ts';
import { AttestError } from '../../../protocol/attest/error.ts';
import type { SignedList } from '../../../protocol/attest/formats.ts';
import { signersDigest, updateCall } from '../../../protocol/attest/messages.ts';
import { isEvmSignature } from '../../../protocol/attest/signatures.ts';
import { updatePath } from '../../../protocol/attest/signer-list.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { signedListsCodec } from '../../api-schema/routes/attestations.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { isNotFound } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import { download } from '../http/json-request.ts';
import { transportOf } from '../http/transport.ts';

const daySeconds = 86_400;
const defaultLifetime = 14 * daySeconds;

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
export async function fetchLists({
  node,
  epoch,
  signal,
}: SignersOptions): Promise<readonly SignedList[]> {
  const bytes = await download(
    transportOf(node),
    routes.signerLists,
    { query: { epoch } },
    signedListsCodec.bytesMax,
    { signal },
  ).catch((error: unknown) => {
    throw isNotFound(error)
      ? new AttestError(
          'ATTEST_NO_SIGNERS',
          'this node is embedded, or runs a release without attestations',
        )
      : error;
  });
  const lists = signedListsCodec.decode(bytes);
  if (lists.length > 0 && lists.at(-1)!.list.epoch >= (epoch ?? 0)) return lists;
  throw new AttestError(
    'ATTEST_NO_SIGNERS',
    `this node has no list of signers${epoch === undefined ? '' : ` for epoch ${epoch}`}`,
  );
}

export async function contractSigners(options: SignersOptions): Promise<ContractSigners> {
  const { node, signal } = options;
  const [genesis, lists] = await Promise.all([node.genesis({ signal }), fetchLists(options)]);
  const network = networkId(genesis);
  const latest = lists.at(-1)!.list;
  const { epoch = latest.epoch } = options;
  const later = lists.slice(1).map(({ list, signatures }) => ({
    list,
    signatures: signatures.filter((one) => isEvmSignature(signersDigest(network, list), one)),
  }));
  const path = updatePath(lists[0]!.list.signers, later);
  const reached = path.at(-1)?.list.epoch ?? epoch;
  const warnings = [...ageWarnings(lists, epoch, genesis.epochMs)];
  if (reached < latest.epoch)
    warnings.push(
      `the contract cannot get beyond epoch ${reached}, because this node has too few signatures for the later lists; try again, or ask another node`,
    );
  return {
    network: evmHex(network),
    ...latest,
    signers: latest.signers.map(evmHex),
    lifetime: defaultLifetime,
    updates: path.map(({ list, packed }) => ({
      epoch: list.epoch,
      calldata: evmHex(updateCall(list, packed)),
    })),
    warnings,
  };
}

/** Nodes drop unchanged lists, so the time of the contract's list is estimated from an earlier one. */
export function ageWarnings(
  lists: readonly SignedList[],
  epoch: number | undefined,
  epochMs: number | undefined,
): readonly string[] {
  const { list } = lists[0]!;
  const time =
    list.time + ((epoch ?? list.epoch) - list.epoch) * (epochMs ? epochMs / 1_000 : daySeconds);
  const age = Date.now() / 1_000 - time;
  if (age < defaultLifetime / 2) return [];
  return [
    `the contract's list of signers is about ${Math.floor(age / daySeconds)} days old; without an update it expires permanently, by default after 14 days`,
  ];
}
