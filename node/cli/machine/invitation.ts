/** Creates, reads and displays invitations in their text form on the command line. */

import { hex } from '../../../protocol/bytes.ts';
import { nativeKeys } from '../../base/crypto.ts';
import { savedText } from '../../base/saved-text.ts';
import type { Client } from '../../client/http/http.ts';
import { capabilityText } from '../../client/machines/capability-text.ts';
import { giftOf, parseInvitation } from '../../client/machines/invitation.ts';
import type { GiveOptions, MachineAccount } from '../../client/machines/machines.ts';
import type { Context } from '../frame/command.ts';
import { standardInput } from '../frame/files.ts';

/** Limit on the bytes read from standard input. An invitation has at most 152. */
const readBytesMax = 1_024;

export async function invited(
  account: MachineAccount,
  name: string,
  limits: GiveOptions,
  { output }: Context,
): Promise<readonly [unknown, string]> {
  const before = (text: string): void => {
    if (!text.endsWith('.many')) output.warn(`${name} has no copy; keep this text: ${text}`);
  };
  const text = await account.invite(name, { ...limits, before });
  const invitation = parseInvitation(text);
  const key = nativeKeys(invitation.seed).publicKey;
  if (invitation.use === 'many')
    output.note(
      `to take it back: ${output.typed(`anwansi machine revoke ${name} --from ${hex(key)}`)}`,
    );
  return [{ name, to: hex(key), text }, text];
}

/**
 * Returns the invitation in an argument, or from standard input for `-`. Returns null if the argument
 * is a name; names never contain a colon.
 */
export async function pastedInvitation(given: string, { stdin }: Context): Promise<string | null> {
  if (given !== standardInput)
    return /:|\/[^/\n\r\u2028\u2029]*\./.test(given) ? given.trim() : null;
  let bytes = Buffer.alloc(0);
  for await (const chunk of stdin()) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > readBytesMax) break;
  }
  return savedText(bytes)?.trim() ?? '';
}

export async function shownInvitation(
  node: Client,
  text: string,
  signal: AbortSignal,
): Promise<readonly [unknown, ...string[]]> {
  const invitation = parseInvitation(text);
  const key = nativeKeys(invitation.seed).publicKey;
  const capability = (await giftOf({ node, signal }, key, invitation))?.capabilities[0] ?? null;
  const [address, { use }] = [hex(invitation.address), invitation];
  return [
    { address, use, to: hex(key), capability },
    `address  ${address}`,
    `use      ${use}`,
    `gives    ${capability ? capabilityText(capability) : 'nothing: it was used, or is of another network'}`,
  ];
}
