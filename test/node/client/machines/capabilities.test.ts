// Goal: an invitation has exactly one valid spelling, so every typo is detected. A sealed context opens
// only where it was sealed. A client does not trust a node's claim about an address.
// Method: every single edit of seeded invitations, sealers that differ in one input, and a lying node.

import { expect, test } from 'vitest';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { addressOfKey, findAddress } from '../../../../node/client/accounts/addresses.ts';
import { createClient } from '../../../../node/client/http/http.ts';
import {
  formatInvitation,
  invitationTo,
  parseInvitation,
} from '../../../../node/client/machines/invitation.ts';
import { contextSealer } from '../../../../node/client/machines/sealed-context.ts';
import { withFixedFields } from '../../../../node/validator/operator/machine-adapters.ts';
import { addressMessage, signedAddressCodec } from '../../../../protocol/account/address-record.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { networkId } from '../../../../protocol/ledger/genesis.ts';
import { madeBy } from '../../../../protocol/machine/capability.ts';
import { capabilityUses } from '../../../../protocol/machine/value.ts';
import { devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';

const bytes = (word: string): Uint8Array => sha256(utf8(word));
const [alice, bob] = [nativeKeys(bytes('alice')), nativeKeys(bytes('bob'))];

test.each(capabilityUses)('an invitation of use %s round-trips, and no edit of it does', (use) => {
  const invitation = invitationTo(
    { ...madeBy(bytes(use), 'owner', ''), use },
    bytes(`seed ${use}`),
  );
  const text = formatInvitation(invitation);
  expect(text).toMatch(new RegExp(`^anwansi:${hex(bytes(use))}/[\\w-]{72}\\.${use}$`));
  expect(parseInvitation(text)).toEqual(invitation);
  const edits = [...text].flatMap((letter, at) => {
    const [before, after] = [text.slice(0, at), text.slice(at + 1)];
    const swapped = before + after.slice(0, 1) + letter + after.slice(1);
    const others = ['', 'a', '0', letter.toUpperCase(), letter + letter];
    return [before, swapped, ...others.map((other) => before + other + after)];
  });
  edits.push(...capabilityUses.map((other) => text.replace(/\w+$/, other)));
  for (const edit of edits.filter((one) => one !== text))
    expect(() => parseInvitation(edit), edit).toThrow('mistyped');
});

test('a sealed context opens only unmodified, with the same key, network and endpoint', async () => {
  const sealer = (keys = alice, network = 'net', name = 'disk') =>
    contextSealer(keys.keyedHash, bytes(network), name);
  const longest = 'é'.repeat(78);
  const contexts = [null, { method: 'read', callback: 7 }, longest, longest];
  const sealed = await Promise.all(contexts.map(sealer().seal));
  expect(await Promise.all(sealed.map(sealer().open))).toEqual(
    contexts.map((context) => ({ context })),
  );
  expect(new Set(sealed).size).toBe(4);
  expect(sealed.map((one) => one.length)).toEqual([255, 255, 255, 255]);
  await expect(sealer().seal(`${longest}.`)).rejects.toMatchObject({ code: 'MESSAGE_INVALID' });
  const text = sealed[1]!;
  expect(Buffer.from(text.slice(7), 'base64url').includes('read')).toBe(false);
  for (const other of [sealer(bob), sealer(alice, 'other'), sealer(alice, 'net', 'web')])
    expect(await other.open(text)).toBeNull();
  for (let at = 0; at < text.length; at += 3)
    expect(
      await sealer().open(text.slice(0, at) + (text[at] === 'A' ? 'B' : 'A') + text.slice(at + 1)),
    ).toBeNull();
});

test('a sender cannot override the fields that a context fixes', () => {
  const seen = withFixedFields(({ method, value }) => [method, value]);
  const sent = { id: 1, method: 'delete', value: { name: 'b', text: 't' } };
  const { signal } = new AbortController();
  expect(seen(sent, signal)).toEqual(['delete', sent.value]);
  expect(seen({ ...sent, context: { method: 'write', name: 'a' } }, signal)).toEqual([
    'write',
    { name: 'a', text: 't' },
  ]);
});

test('an address record that is forged, swapped or expired is not trusted', async () => {
  const genesis = devGenesis({ seats: 4, nonce: bytes('nonce'), timeMs: 0, version: defaultRules });
  const find = (named = alice, signer = named, seenMs = Date.now()) => {
    const resource = { key: named.publicKey, metadata: [] };
    const record = { resource, places: [], replicas: [], seenMs, expiresMs: seenMs + 600_000 };
    const signature = signer.sign(addressMessage(networkId(genesis), record));
    const answer = { record: hex(signedAddressCodec.encode({ record, signature })) };
    const node = createClient({
      url: 'http://localhost',
      fetch: async () => Response.json(answer),
    });
    return findAddress({ ...node, genesis: async () => genesis }, addressOfKey(alice.publicKey));
  };
  expect(await find()).toMatchObject({ resource: { key: alice.publicKey } });
  expect(await find(alice, alice, Date.now() - 600_001)).toBeNull();
  await expect(find(alice, bob)).rejects.toThrow('signature is not valid');
  await expect(find(bob)).rejects.toThrow('no record for this address');
});
