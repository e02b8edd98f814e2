/**
 * Changes the rules of a running network, with a certificate of its seats.
 *
 * A seat's signature counts for one *term*: an epoch, or an hour of chain time in a network without epochs. A
 * switch to rules 8 can be in any block of that term, and a switch to earlier rules only in an epoch's first.
 */
import { code, mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import { uint } from '../../codec/schema.ts';
import { quorum } from '../../consensus/seats.ts';
import { epochMax } from '../../params.ts';
import { featuresOf, isKnownVersion } from '../../versions.ts';
import { type ChainState, inVersion, type LedgerRules } from '../chain.ts';
import { hasEpochs } from '../genesis.ts';
import type { Header } from '../header.ts';
import type { StateCursor } from '../state.ts';
import { readyMessage, readyQuorum, type SwitchCertificate } from '../switch-certificate.ts';

const switchedCodec = codec('switched', 16, uint(epochMax));

/** Without epochs, this is how long a signature can outlive its operator's agreement. */
export const fixedTermMs = 3_600_000;

/** The epoch in which the rules last changed. */
export function switchedIn(cursor: StateCursor) {
  return cursor.place(switchedCodec, utf8('switched'));
}

/** Whether a network with one version of the rules can change to another. */
export function isUpgrade(from: number, to: number): boolean {
  return to > from && isKnownVersion(to) && featuresOf(to).namedRules;
}

/** Whether an upgrade waits neither for an epoch, nor for more seats than a block needs. */
export function isRequiredUpgrade(from: number, to: number): boolean {
  return isUpgrade(from, to) && featuresOf(to).anyBlockSwitch && !featuresOf(from).agreedSwitch;
}

/** The exact number of signers that a switch has. */
export function signerCountOf(seats: number, from: number, to: number): number {
  return isRequiredUpgrade(from, to) ? quorum(seats) : readyQuorum(seats);
}

/** The term of a child of `parent` that has these rules. */
export function termOf({ timeMs }: Header, { genesis, epoch }: LedgerRules): number {
  return hasEpochs({ genesis }) ? epoch : Math.floor((timeMs - genesis.timeMs) / fixedTermMs);
}

/**
 * The rules of a block whose first item is a certificate, or the code of its refusal.
 * @param rules - The rules that the block would have without the certificate.
 * @see spec/protocol/upgrades.md F1 to F3
 */
export function switchedRules(
  parent: ChainState,
  { version, signers }: SwitchCertificate,
  rules: LedgerRules,
): LedgerRules | string {
  const { epoch, seats, suite, network } = rules;
  const isInPlace = epoch !== parent.header.epoch || featuresOf(version).anyBlockSwitch;
  if (!isInPlace || !isUpgrade(rules.version, version)) return code('F1', 'BLOCK_SWITCH');
  const message = readyMessage(network, { epoch: termOf(parent.header, rules), version });
  const isSigned =
    signers.length === signerCountOf(seats.length, rules.version, version) &&
    signers.every(({ seat }, at) => seat < seats.length && seat > (signers[at - 1]?.seat ?? -1)) &&
    signers.every(({ seat, signature }) =>
      suite.verify(seats[seat]!.publicKey, message, signature),
    );
  if (!isSigned) return code('F2', 'BLOCK_SWITCH');
  mark('F3');
  return inVersion(rules, version);
}

/** What the first block of a new version writes first. Older values are left as is until they change. */
export function migrate(cursor: StateCursor, { epoch }: LedgerRules): void {
  switchedIn(cursor).set(epoch);
}
