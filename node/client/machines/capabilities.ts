/** Makes an account's endpoints, and gives, redeems and revokes capabilities. */
import { hex, unhex } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { portableKeys, seedBytes } from '../../../protocol/crypto/signature.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { machineKeys } from '../../../protocol/ledger/machines/store.ts';
import {
  capabilityName,
  narrowed,
  publicCapability,
} from '../../../protocol/machine/capability.ts';
import { reserveOf } from '../../../protocol/machine/update.ts';
import {
  type Capability,
  emptyUpdate,
  heldIn,
  jsonValue,
  ownedEntryCodec,
  plainMessage,
} from '../../../protocol/machine/value.ts';
import { draftUpdate, endpointOf, MachineError } from '../../program/machine.ts';
import { checkRecipient } from '../accounts/identifiers.ts';
import type { ReceivedEntry } from './answers.ts';
import { formatInvitation, giftOf, invitationTo, parseInvitation } from './invitation.ts';
import { listenTo, nextMessage } from './listen.ts';
import type { GiveOptions, MachineAccount } from './machine-account.ts';
import { contextSealer } from './sealed-context.ts';
import {
  type AccountRequest,
  type AccountSession,
  checkLimits,
  inAnswerTime,
  openSession,
} from './session.ts';

const invitationPrices = 64n;
/** How often one name can be revoked from one account. */
const revocationCountMax = 10_000;

export function endpointMethods(
  session: AccountSession,
): Pick<MachineAccount, 'endpoint' | 'listen' | 'seal'> {
  const { genesis, address, keyedHash, price, inbox, entry, update, checkFree } = session;
  const sealerOf = (name: string) =>
    keyedHash === undefined ? null : contextSealer(keyedHash, networkId(genesis), name);
  const keepOwn = async (name: string, made: Capability): Promise<void> => {
    await checkFree([name], [name]);
    if (heldIn(await entry(name)).some((one) => capabilityName(one) === capabilityName(made)))
      return;
    await checkFree([name]);
    await update({
      ...emptyUpdate,
      writes: [{ key: name, value: jsonValue({ $capability: 0 }, [made]) }],
    });
  };
  const endpoint = (name: string): Promise<void> => keepOwn(name, endpointOf(address, name));
  return {
    endpoint,
    listen: async (name, adapter, options) => {
      await endpoint(name);
      const plain = endpointOf(address, name).context;
      const sealer = sealerOf(name);
      const opened = async (context: string) =>
        context === plain ? {} : (sealer?.open(context) ?? null);
      await listenTo({ ...inbox, price, entry, update }, opened, adapter, options);
    },
    seal: async (target, context, name) => {
      const plain = endpointOf(address, target);
      const sealer = sealerOf(target);
      if (sealer === null)
        throw new TypeError(
          'sealing a context requires keys that implement keyedHash, such as those of a seed',
        );
      if (capabilityName(await draftUpdate(entry).take(target)) !== capabilityName(plain))
        throw new MachineError('MACHINE_NAME', `${target} is not one of your endpoints`);
      await keepOwn(name, { ...plain, context: await sealer.seal(context) });
    },
  };
}

export function givingMethods(
  session: AccountSession,
): Pick<MachineAccount, 'give' | 'invite' | 'revoke'> {
  const { node, signal, address, price, lookup, entry, update } = session;
  /** The key of the entry that holds the tag of a capability given to an account. */
  const givenKey = (name: string, to: Uint8Array): string => `given/${hex(hash('link', to, name))}`;
  /** The tag is deterministic, so that copies that are given concurrently share it. */
  const liveTag = async (key: string): Promise<string> => {
    for (let revocations = 0; revocations < revocationCountMax; revocations++) {
      const tag = `${key.slice(-32)}.${revocations}`;
      if ((await node.state(machineKeys.revoked(address, tag), { signal })).value === null)
        return tag;
    }
    throw new MachineError(
      'MACHINE_NAME',
      `this capability has reached the limit of ${revocationCountMax} revocations for that account`,
    );
  };
  const give = async (
    name: string,
    to: Uint8Array,
    { methods, forMs, isInvitation }: GiveOptions = {},
    before?: (given: Capability) => void,
  ): Promise<void> => {
    const draft = draftUpdate(entry);
    const held = await draft.take(name);
    if (!isInvitation) await checkRecipient(to, 'account-or-machine', lookup);
    const isCopy = held.use === 'many';
    if (!isCopy && (methods ?? forMs) !== undefined)
      throw new MachineError(
        'MESSAGE_INVALID',
        `${name} cannot be copied, so it cannot be narrowed`,
      );
    const key = givenKey(name, to);
    const tag = await liveTag(key);
    const expiresMs =
      forMs === undefined ? null : (await node.status({ signal })).final.timeMs + forMs;
    const given = isCopy
      ? narrowed(held, address, { tag, methods: methods ?? null, expiresMs })
      : held;
    const message = plainMessage(publicCapability(to), 'give', jsonValue(name, [given]));
    checkLimits(draft.sending([message]));
    const tokens = isInvitation ? invitationPrices * price : 0n;
    const sending = draft.sending([
      { ...message, tokens, budget: 2n * reserveOf([message], price) },
    ]);
    before?.(given);
    await update(
      isCopy ? { ...sending, writes: [{ key, value: { text: tag, capabilities: [] } }] } : sending,
    );
  };
  return {
    give,
    invite: async (name, { before, ...limits } = {}) => {
      const seed = crypto.getRandomValues(new Uint8Array(seedBytes));
      let text = '';
      await give(name, portableKeys(seed).publicKey, { ...limits, isInvitation: true }, (given) => {
        text = formatInvitation(invitationTo(given, seed));
        before?.(text);
      });
      return text;
    },
    revoke: async (name, from) => {
      const key = givenKey(name, from);
      const given = await entry(key);
      if (given === null)
        throw new MachineError(
          'MACHINE_NAME',
          `you have not given a copy of ${name} to ${hex(from)}`,
        );
      await update({ ...emptyUpdate, writes: [{ key, value: null }], revokes: [given.value.text] });
    },
  };
}

/** Moves a capability from an invitation's temporary account, which `request` opens with other keys. */
export function redeemMethod(
  session: AccountSession,
  request: AccountRequest,
): MachineAccount['redeem'] {
  const { node, signal, address, price, inbox, checkFree, accept } = session;
  const receive = (from: Uint8Array): Promise<ReceivedEntry> =>
    inAnswerTime(async (over) => {
      for (;;) {
        over.throwIfAborted();
        const found = await nextMessage(inbox, { from: hex(from) });
        if (found !== null) return found;
      }
    });
  return async (secret, name) => {
    const invitation = typeof secret === 'string' ? parseInvitation(secret) : undefined;
    const keys = typeof secret === 'string' ? portableKeys(invitation!.seed) : secret;
    await checkFree([name]);
    // Without an invitation string, take the oldest message. That is the right one unless a stranger
    // saw the transaction and front-ran it.
    const first = await giftOf({ node, signal }, keys.publicKey, invitation);
    if (invitation !== undefined && first?.capabilities[0]?.revoked)
      throw new MachineError('CAPABILITY_REVOKED', 'the invitation was revoked');
    if (first === null)
      throw new MachineError(
        'MACHINE_NAME',
        'the invitation was already used, or belongs to another network',
      );
    const { key, bytes } = first;
    const { value } = ownedEntryCodec.decode(unhex(bytes)!);
    const message = plainMessage(publicCapability(address), 'give', value);
    const sends = [{ ...message, budget: 2n * reserveOf([message], price) }];
    const guest = await openSession({ ...request, keys });
    await guest.update({ ...emptyUpdate, uses: [key], writes: [{ key, value: null }], sends });
    const [received] = await receive(keys.publicKey);
    await accept(received, [name]);
  };
}
