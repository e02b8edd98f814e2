/**
 * Formats and parses invitations, which users paste as `anwansi:ADDRESS/SECRET.USE`.
 *
 * Only the ledger can move a capability, so a string cannot be one. An invitation holds the seed of a
 * temporary account with the capability in its inbox, and a digest that distinguishes the capability
 * from anything that strangers send to that account.
 */
import { concatBytes, hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { seedBytes } from '../../../protocol/crypto/signature.ts';
import {
  type Capability,
  capabilityCodec,
  capabilityUses,
  ownedEntryCodec,
} from '../../../protocol/machine/value.ts';
import { MachineError, machineOf } from '../../program/machine.ts';
import { base64Url, base64UrlBytes } from '../base64.ts';
import type { Client, EntryView } from '../http/http.ts';

/** The pin guards against another capability with the same digest, the checksum against typos. */
const pinBytes = 16;
const checkBytes = 6;
/** Maximum number of inbox pages to search: strangers' messages may precede the capability. */
const pageCountMax = 100;

export type Invitation = {
  /** The machine, or the account of an adapter. */
  readonly address: Uint8Array;
  readonly use: Capability['use'];
  readonly seed: Uint8Array;
  /** A digest of the capability. */
  readonly pin: Uint8Array;
};

export function invitationTo(given: Capability, seed: Uint8Array): Invitation {
  const pin = hash('invitation', capabilityCodec.encode(given)).slice(0, pinBytes);
  return { address: machineOf(given), use: given.use, seed, pin };
}

export function formatInvitation({ address, use, seed, pin }: Invitation): string {
  const check = hash('invitation', address, use, seed, pin).subarray(0, checkBytes);
  return `anwansi:${hex(address)}/${base64Url(concatBytes(seed, pin, check))}.${use}`;
}

/** @throws MachineError INVITATION_MALFORMED, whose message does not include the secret */
export function parseInvitation(text: string): Invitation {
  const [, address = '', secret = '', suffix] =
    /^anwansi:([0-9a-f]{64})\/(.*)\.(\w+)$/.exec(text) ?? [];
  const bytes = base64UrlBytes(secret, seedBytes + pinBytes + checkBytes);
  const use = capabilityUses.find((one) => one === suffix);
  if (bytes !== null && use !== undefined) {
    const seed = bytes.slice(0, seedBytes);
    const pin = bytes.slice(seedBytes, -checkBytes);
    const invitation = { address: unhex(address)!, use, seed, pin };
    if (formatInvitation(invitation) === text) return invitation;
  }
  throw new MachineError('INVITATION_MALFORMED', 'the invitation is mistyped or incomplete');
}

/**
 * Finds the message with the capability in the inbox of an invitation's account; null once redeemed.
 * @param invitation - If omitted, the oldest message is returned.
 */
export async function giftOf(
  { node, signal }: { readonly node: Client; readonly signal: AbortSignal },
  account: Uint8Array,
  invitation?: Invitation,
): Promise<EntryView | null> {
  const isMeant = ({ bytes }: EntryView): boolean => {
    if (invitation === undefined) return true;
    const [one, another] = ownedEntryCodec.decode(unhex(bytes)!).value.capabilities;
    if (one === undefined || another !== undefined) return false;
    const { address, use, pin } = invitationTo(one, invitation.seed);
    const isSame = sameBytes(address, invitation.address) && sameBytes(pin, invitation.pin);
    return isSame && use === invitation.use;
  };
  let cursor: string | undefined;
  for (let pages = 0; pages < pageCountMax; pages++) {
    const { data, next } = await node.inbox(account, { cursor, limit: 100, signal });
    const gift = data.find(isMeant);
    if (gift !== undefined || next === null) return gift ?? null;
    cursor = next;
  }
  return null;
}
