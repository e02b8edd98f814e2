/** The genesis of a network: its parameters, seats and accounts. */

import { type Seat, seatShape } from '../account/seat.ts';
import { mark } from '../assert.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { CodecError } from '../codec/error.ts';
import {
  bigUint,
  bool,
  extended,
  fixedBytes,
  list,
  oneOf,
  type Shape,
  type ShapeOf,
  struct,
  uint,
} from '../codec/schema.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import {
  allTableBytesMax,
  digestBytes,
  epochMsMin,
  protocolVersion,
  publicKeyBytes,
  seatCountMax,
  seatCountMin,
  timeMsMax,
} from '../params.ts';
import { featuresOf } from '../versions.ts';

const durationMs = uint(3_600_000, 1);
/** A year. */
const epochMsMax = 366 * 86_400_000;

const parametersShape = struct({
  /** The minimum and maximum step of chain time between a block and its parent. */
  stepMinMs: durationMs,
  stepMaxMs: durationMs,
  /** A leader with nothing to order waits this long after the parent's time. */
  heartbeatMs: durationMs,
  /** How far a block's time may be ahead of a voter's clock. */
  clockSlackMs: durationMs,
  viewTimeoutMs: durationMs,
  viewTimeoutMaxMs: durationMs,
  /** The commit window (excluding the items' declared time), the reveal window and the opening window. */
  commitWindowMs: durationMs,
  revealWindowMs: durationMs,
  openingWindowMs: durationMs,
});

/** The parameters of a network, as set in its genesis. */
export type NetworkParameters = ShapeOf<typeof parametersShape>;

/** Parameters of the development network. */
export const devParameters: NetworkParameters = {
  stepMinMs: 250,
  stepMaxMs: 4_000,
  heartbeatMs: 2_000,
  clockSlackMs: 1_000,
  viewTimeoutMs: 1_500,
  viewTimeoutMaxMs: 24_000,
  commitWindowMs: 4_000,
  revealWindowMs: 3_000,
  openingWindowMs: 2_000,
};

/**
 * Parameters of version 2 development networks. A block is made as soon as there is something to
 * order, and replacements for a missing result are drawn early, since a late result still counts.
 */
export const quickParameters: NetworkParameters = {
  ...devParameters,
  stepMinMs: 50,
  viewTimeoutMs: 1_000,
  commitWindowMs: 1_000,
  revealWindowMs: 1_000,
  openingWindowMs: 500,
};

/** The default parameters for new networks of a version. */
export function defaultParameters(version: number): NetworkParameters {
  return featuresOf(version).shortWindows ? quickParameters : devParameters;
}

/** The incentive contracts that a network may name. The core does not depend on any of them. */
export const contractNames = ['none', 'fees'] as const;

/** The maximum total of tokens in a network, which therefore also bounds every account. */
export const tokensMax = 2n ** 64n - 1n;

const accountListShape = list(
  struct({ key: fixedBytes(publicKeyBytes), tokens: bigUint(tokensMax) }),
  4_096,
);
type Accounts = ShapeOf<typeof accountListShape>;

function affordable(accounts: Accounts, at: string): Accounts {
  const sum = accounts.reduce((all, { tokens }) => all + tokens, 0n);
  if (sum <= tokensMax) return accounts;
  const range = { value: `${sum} tokens in all`, min: 0, max: String(tokensMax) };
  throw new CodecError({ code: 'CODEC_RANGE', at, ...range });
}

const accountsShape: Shape<Accounts> = {
  write: (accounts) => accountListShape.write(affordable(accounts, '')),
  read: (wire, at) => affordable(accountListShape.read(wire, at), at),
};

export const defaultTableBytes = 64 * 2 ** 30;

/**
 * The genesis fields added in version 4. Defaults are omitted, so that a genesis has only one encoding.
 */
export function nonDefaultTerms({
  admits = false,
  tableBytes = defaultTableBytes,
}: {
  readonly admits?: boolean | undefined;
  readonly tableBytes?: number | undefined;
}): Pick<Genesis, 'admits' | 'tableBytes'> {
  return admits || tableBytes !== defaultTableBytes ? { admits, tableBytes } : {};
}

const genesisFields = extended(
  {
    version: uint(255),
    nonce: fixedBytes(digestBytes),
    timeMs: uint(timeMsMax),
    parameters: parametersShape,
    seats: list(seatShape, seatCountMax, seatCountMin),
    accounts: accountsShape,
    contracts: oneOf(contractNames),
  },
  {
    /** From version 2: the minimum fee, in tokens per million units of fuel, when no jobs are open. */
    leastFee: bigUint(tokensMax),
    /** The duration of an epoch in chain time; 0 if the seats never change. */
    epochMs: uint(epochMsMax),
    /** The minimum bond, in tokens, that a joining seat must stake. */
    leastBond: bigUint(tokensMax),
  },
  {
    /**
     * Whether a quorum of the seats must admit each newcomer. This field and the next exist from
     * version 4, and only if at least one of them differs from its default.
     */
    admits: bool,
    /** The maximum total size of all tables, in bytes, until a motion raises it. */
    tableBytes: uint(allTableBytesMax),
  },
);

type GenesisFields = ShapeOf<typeof genesisFields>;

function ofItsVersion(genesis: GenesisFields, at: string): GenesisFields {
  const refuse = (expected: string): never => {
    throw new CodecError({ code: 'CODEC_SHAPE', at, expected });
  };
  const { version, leastFee, epochMs = 0, contracts, admits } = genesis;
  if (!featuresOf(version).entryFees && leastFee !== undefined)
    refuse('a minimum fee, an epoch length and a minimum bond only from version 2 on');
  if (epochMs > 0 && contracts === 'none')
    refuse('seats that never change where nothing is at stake');
  if (epochMs > 0 && epochMs < epochMsMin) refuse(`an epoch of ${epochMsMin} ms at least`);
  if (admits && !(epochMs > 0 && featuresOf(version).guardedSeats))
    refuse('that newcomers are admitted only from version 4 on, and only where seats change');
  if (admits === false && !(featuresOf(version).tables && genesis.tableBytes !== defaultTableBytes))
    refuse('a limit for tables only from version 4 on, and only if it is not the usual one');
  return genesis;
}

export type { Seat };

const genesisShape: Shape<GenesisFields> = {
  write: (genesis) => genesisFields.write(ofItsVersion(genesis, '')),
  read: (wire, at) => ofItsVersion(genesisFields.read(wire, at), at),
};

/** The first state of a network. Its digest is the network's id. */
export type Genesis = ShapeOf<typeof genesisShape>;
/** The canonical encoding of a genesis. */
export const genesisCodec: Codec<Genesis> = codec('genesis', 1024 * 1024, genesisShape);

/** Whether a network ever changes its seats. */
export function hasEpochs({ genesis }: { readonly genesis: Genesis }): boolean {
  return (genesis.epochMs ?? 0) > 0;
}

/**
 * The id of a network: the digest of its genesis.
 * @see spec/protocol/ledger.md L1
 */
export function networkId(genesis: Genesis): Digest {
  mark('L1');
  return hash('genesis', protocolVersion, genesisCodec.encode(genesis));
}

export const seatSetCodec: Codec<readonly Seat[]> = codec(
  'seat set',
  1024 * 1024,
  list(seatShape, seatCountMax, seatCountMin),
);

/**
 * The digest by which headers and receipts identify the seats of an epoch.
 * @see spec/protocol/ledger.md L2
 */
export function seatSetHash(epoch: number, seats: readonly Seat[]): Digest {
  mark('L2');
  return hash('seat-set', epoch, seatSetCodec.encode(seats));
}
