/**
 * Trust files: the network checkpoint and the policy that an auditor relies on.
 *
 * A trust file is the only input of an audit that is not verified. It has two parts:
 *
 * - The *checkpoint* identifies the network and its seats. `genesis-header.ts` recomputes the
 *   network's first header from its genesis.
 * - The *policy* states the weakest assurance that the reader accepts.
 *
 * Seats change over time, and a seat that has left has no bond to lose. `renewal.ts` therefore moves a
 * checkpoint forward to the seats of a later epoch. `dev-keys.ts` has the public keys of development
 * networks, whose signatures prove nothing.
 */

import { assert, mark } from '../../assert.ts';
import { hex, sameBytes, unhex } from '../../bytes.ts';
import type { Digest } from '../../crypto/hash.ts';
import {
  type AdversaryName,
  adversaryWords,
  assumedAdversary,
  type Tier,
  tiers,
} from '../../job/job.ts';
import { type Genesis, networkId, type Seat } from '../../ledger/genesis.ts';
import { headerHash } from '../../ledger/header.ts';
import {
  digestBytes,
  publicKeyBytes,
  seatCountMax,
  seatCountMin,
  vrfProofBytes,
} from '../../params.ts';
import { compare, formatRatio, one, parseDecimal, type Ratio } from '../../ratio.ts';
import { votesNeeded } from '../../sampling/plan.ts';
import { TrustError } from '../error.ts';
import { devSeatCountMax, type KeysOf, seatWith } from './dev-keys.ts';
import { genesisHeader } from './genesis-header.ts';

/** The weakest job that a reader accepts. */
export type Policy = {
  readonly tiers: readonly Tier[];
  /** Maximum loss of a job, as a decimal string such as `1e-1`. */
  readonly loss: string;
  /** The weakest adversary that a job or a table may have assumed. */
  readonly adversary: AdversaryName;
  /** In a network whose seats change, trust only seats whose bonds are still held. */
  readonly recent?: boolean;
  /** Versions of the rules under which a job may have been ordered; any version if omitted. */
  readonly rules?: readonly number[];
};

/** The latest epoch that a reader has verified, and how the seats changed up to it. */
export type Renewal = {
  readonly epoch: number;
  /** Chain time of a final header of that epoch. */
  readonly timeMs: number;
  /** For each change, the last epoch of the seats before it and the hash of the next ones. */
  readonly changes: readonly { readonly after: number; readonly seats: Uint8Array }[];
  /** Present if the renewal relies on a single source: the last point that did not. */
  readonly confirmed?: { readonly epoch: number; readonly timeMs: number };
};

/** The reader's name for a validator. `key` is its public key in hexadecimal, and `url` may be empty. */
export type AcceptedName = { readonly key: string; readonly name: string; readonly url: string };

/** A network that the reader trusts, identified by the one header that the reader knows. */
export type Checkpoint = {
  readonly kind: 'checkpoint';
  readonly network: Digest;
  readonly height: 0;
  readonly headerHash: Digest;
  readonly seats: readonly Seat[];
  readonly policy: Policy;
  readonly renewed?: Renewal;
  /** For display only: no verdict depends on them, and a renewal does not change them. */
  readonly names?: readonly AcceptedName[];
};

/** What an auditor trusts before reading a receipt. */
export type Trust = Checkpoint | { readonly kind: 'dev'; readonly policy: Policy };

/** The policy for development networks. */
export const devPolicy: Policy = { tiers: ['exact'], loss: '1e-1', adversary: '1/20' };

/** Trust in every development network: their keys are public, so anyone can forge their files. */
export const devTrust: Trust = { kind: 'dev', policy: devPolicy };

/** Trust in one network, starting from its genesis. */
export function checkpointOf(genesis: Genesis, policy: Policy): Checkpoint {
  return {
    kind: 'checkpoint',
    network: networkId(genesis),
    height: 0,
    headerHash: headerHash(genesisHeader(genesis)),
    seats: genesis.seats,
    policy,
  };
}

/** Whether a genesis is that of a development network. @see spec/protocol/receipt.md V12 */
export function isDevGenesis({ seats }: Pick<Genesis, 'seats'>, keysOf?: KeysOf): boolean {
  if (seats.length > devSeatCountMax) return false;
  return seats.every((seat, index) => sameSeat(seat, seatWith(index, keysOf)));
}

/** Whether two lists hold the same seats in the same order. */
export function sameSeats(a: readonly Seat[], b: readonly Seat[]): boolean {
  return a.length === b.length && a.every((seat, index) => sameSeat(seat, b[index]!));
}

function sameSeat(a: Seat, b: Seat): boolean {
  return (
    sameBytes(a.publicKey, b.publicKey) &&
    sameBytes(a.vrfPublicKey, b.vrfPublicKey) &&
    sameBytes(a.possession, b.possession)
  );
}

/** The maximum loss that a policy accepts. */
export function policyLoss({ loss }: Policy): Ratio {
  const ratio = parseDecimal(loss);
  assert(ratio !== null, 'the loss of a policy is a decimal');
  return ratio;
}

/** How a proof is weaker than a policy, apart from its adversary. Tier `none` needs no error bound. */
export function shortfallsOf(policy: Policy, rules: number, tier: Tier, loss: Ratio): string[] {
  const weaker: string[] = [];
  if (policy.rules?.includes(rules) === false)
    weaker.push(`protocol version ${rules} is not allowed`);
  if (!policy.tiers.includes(tier)) weaker.push(`tier ${tier} is not allowed`);
  if (tier !== 'none' && compare(loss, policyLoss(policy)) > 0)
    weaker.push(`the error probability ${formatRatio(loss)} exceeds your limit of ${policy.loss}`);
  return weaker;
}

/** The minimum number of `seats` that must have been assumed adversarial. */
export function policyAdversarial({ adversary }: Policy, seats: number): number {
  return votesNeeded(seats, assumedAdversary(adversary)) - 1;
}

export const trustSchema = 'anwansi/trust/1';
/** Maximum characters of a trust file: enough for the keys of the largest seat set. */
export const trustTextLengthMax = 4 * 1024 * 1024;

/** Writes a trust file. */
export function formatTrust({
  network,
  height,
  headerHash: hash,
  seats,
  policy,
  renewed,
  names,
}: Checkpoint): string {
  const written = {
    schema: trustSchema,
    network: hex(network),
    height,
    headerHash: hex(hash),
    seats: seats.map(({ publicKey, vrfPublicKey, possession }) => ({
      publicKey: hex(publicKey),
      vrfPublicKey: hex(vrfPublicKey),
      possession: hex(possession),
    })),
    policy,
    renewed: renewed && {
      ...renewed,
      changes: renewed.changes.map((change) => ({ ...change, seats: hex(change.seats) })),
    },
    names,
  };
  return `${JSON.stringify(written, null, 2)}\n`;
}

/**
 * Reads a trust file.
 * @throws {@link TrustError}
 * @see spec/protocol/receipt.md V8, V9
 */
export function parseTrust(text: string): Checkpoint {
  const file = fields(
    parseJson(text),
    'file',
    ['schema', 'network', 'height', 'headerHash', 'seats', 'policy'],
    'renewed',
    'names',
  );
  if (file.schema !== trustSchema) refuse('schema', `"${trustSchema}"`);
  const height = count(file.height, 'height', 'a block height');
  if (height !== 0) {
    mark('V8');
    throw new TrustError({ code: 'TRUST_HEIGHT_UNSUPPORTED', height });
  }
  const seats = file.seats;
  if (!Array.isArray(seats) || seats.length < seatCountMin || seats.length > seatCountMax)
    refuse('seats', `a list of ${seatCountMin} to ${seatCountMax} validators`);
  const trust: Checkpoint = {
    kind: 'checkpoint',
    network: bytes(file.network, 'network', digestBytes) as Digest,
    height: 0,
    headerHash: bytes(file.headerHash, 'headerHash', digestBytes) as Digest,
    seats: (seats as unknown[]).map((seat, index) => parseSeat(seat, `seats[${index}]`)),
    policy: parsePolicy(file.policy),
    ...(file.renewed === undefined ? {} : { renewed: parseRenewal(file.renewed) }),
    ...(file.names === undefined ? {} : { names: parseNames(file.names) }),
  };
  mark('V9');
  return trust;
}

function parseSeat(value: unknown, at: string): Seat {
  const seat = fields(value, at, ['publicKey', 'vrfPublicKey', 'possession']);
  return {
    publicKey: bytes(seat.publicKey, `${at}.publicKey`, publicKeyBytes),
    vrfPublicKey: bytes(seat.vrfPublicKey, `${at}.vrfPublicKey`, publicKeyBytes),
    possession: bytes(seat.possession, `${at}.possession`, vrfProofBytes),
  };
}

function parseNames(value: unknown): readonly AcceptedName[] {
  if (!Array.isArray(value)) refuse('names', 'a list');
  const names = value.map((entry: unknown, index) => {
    const at = `names[${index}]`;
    const { key, name, url } = fields(entry, at, ['key', 'name', 'url']);
    if (typeof name !== 'string' || name === '') refuse(`${at}.name`, 'a string that is not empty');
    if (typeof url !== 'string') refuse(`${at}.url`, 'a string');
    return { key: hex(bytes(key, `${at}.key`, publicKeyBytes)), name, url };
  });
  if (new Set(names.map(({ key }) => key)).size < names.length)
    refuse('names', 'each key only once');
  return names;
}

function parseRenewal(value: unknown): Renewal {
  const renewed = fields(value, 'renewed', ['epoch', 'timeMs', 'changes'], 'confirmed');
  const { changes, confirmed } = renewed;
  if (!Array.isArray(changes)) refuse('renewed.changes', 'a list');
  return {
    ...parseEpochTime(renewed, 'renewed'),
    changes: changes.map((change: unknown, index) => {
      const at = `renewed.changes[${index}]`;
      const { after, seats } = fields(change, at, ['after', 'seats']);
      return {
        after: count(after, `${at}.after`, 'an epoch number'),
        seats: bytes(seats, `${at}.seats`, digestBytes),
      };
    }),
    ...(confirmed === undefined ? {} : { confirmed: parseConfirmed(confirmed) }),
  };
}

function parseConfirmed(value: unknown): Pick<Renewal, 'epoch' | 'timeMs'> {
  const at = 'renewed.confirmed';
  return parseEpochTime(fields(value, at, ['epoch', 'timeMs']), at);
}

function parseEpochTime({ epoch, timeMs }: Record<string, unknown>, at: string) {
  return {
    epoch: count(epoch, `${at}.epoch`, 'an epoch number'),
    timeMs: count(timeMs, `${at}.timeMs`, 'milliseconds since 1970'),
  };
}

function parsePolicy(value: unknown): Policy {
  const policy = fields(value, 'policy', ['tiers', 'loss', 'adversary'], 'recent', 'rules');
  const { tiers: allowed, loss, adversary, recent, rules } = policy;
  if (!Array.isArray(allowed) || !allowed.every((tier) => tiers.includes(tier as Tier)))
    refuse('policy.tiers', `a list of ${tiers.join(', ')}`);
  const ratio = typeof loss === 'string' ? parseDecimal(loss) : null;
  if (ratio === null || compare(ratio, one) > 0)
    refuse('policy.loss', 'a decimal string from 0 to 1, such as "1e-9"');
  if (!adversaryWords.includes(adversary as AdversaryName))
    refuse('policy.adversary', `one of ${adversaryWords.join(', ')}`);
  const isVersion = (one: unknown): boolean => Number.isSafeInteger(one) && (one as number) > 0;
  if (rules !== undefined && !(Array.isArray(rules) && rules.every(isVersion)))
    refuse('policy.rules', 'a list of versions, such as [4]');
  if (recent !== undefined && typeof recent !== 'boolean') refuse('policy.recent', 'true or false');
  return {
    tiers: allowed as Tier[],
    loss: loss as string,
    adversary: adversary as AdversaryName,
    ...(recent === undefined ? {} : { recent }),
    ...(rules === undefined ? {} : { rules: rules as number[] }),
  };
}

function parseJson(text: string): unknown {
  if (text.length > trustTextLengthMax) refuse('file', `at most ${trustTextLengthMax} characters`);
  try {
    return JSON.parse(text.replace(/^\ufeff/, ''));
  } catch {
    return refuse('file', 'JSON');
  }
}

function fields(
  value: unknown,
  at: string,
  names: readonly string[],
  ...optional: readonly string[]
): Record<string, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) refuse(at, 'an object');
  const present = Object.keys(value as object)
    .filter((name) => !optional.includes(name))
    .sort();
  if (present.join() !== [...names].sort().join())
    refuse(
      at,
      `exactly the fields ${names.join(', ')}${optional.length > 0 ? `, and optionally ${optional.join(', ')}` : ''}`,
    );
  return value as Record<string, unknown>;
}

function count(value: unknown, at: string, expected: string): number {
  const isCount = typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
  return isCount ? value : refuse(at, expected);
}

function bytes(value: unknown, at: string, length: number): Uint8Array {
  const read = typeof value === 'string' ? unhex(value.toLowerCase().replace(/^0x/, '')) : null;
  return read?.length === length ? read : refuse(at, `${length} bytes in hexadecimal`);
}

function refuse(at: string, expected: string): never {
  mark('V8');
  throw new TrustError({ code: 'TRUST_MALFORMED', at, expected });
}
