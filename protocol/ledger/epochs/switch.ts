/** Changes the rules of a running network at the first block of an epoch. */
import { code, mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import { uint } from '../../codec/schema.ts';
import { epochMax } from '../../params.ts';
import { featuresOf, isKnownVersion } from '../../versions.ts';
import { type ChainState, inVersion, type LedgerRules } from '../chain.ts';
import type { StateCursor } from '../state.ts';
import { readyMessage, readyQuorum, type SwitchCertificate } from '../switch-certificate.ts';

const switchedCodec = codec('switched', 16, uint(epochMax));

/** The epoch that began with the last change of the rules. */
export function switchedIn(cursor: StateCursor) {
  return cursor.place(switchedCodec, utf8('switched'));
}

/** Whether a network with one version of the rules can change to another. */
export function isUpgrade(from: number, to: number): boolean {
  return to > from && isKnownVersion(to) && featuresOf(to).namedRules;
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
  if (epoch === parent.header.epoch || !isUpgrade(rules.version, version))
    return code('F1', 'BLOCK_SWITCH');
  const message = readyMessage(network, { epoch, version });
  const isSigned =
    signers.length === readyQuorum(seats.length) &&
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
