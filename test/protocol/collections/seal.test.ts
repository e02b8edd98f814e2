// Goal: a seal authenticates exactly its entries, even if some are replaced by their digests.
// Method: use one seal of two entries, complete and partial, and change one thing at a time.
import { expect, test } from 'vitest';
import { concatBytes } from '../../../protocol/bytes.ts';
import { entryDigest } from '../../../protocol/collections/entry.ts';
import { openSeal, type SealedEntries, sealDigest } from '../../../protocol/collections/seal.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { signedMessage } from '../../../protocol/crypto/signature.ts';
import { fakeKeys } from '../../support/ledger/world.ts';

const keys = fakeKeys(1);
const writer = keys.account(0);
const author = concatBytes(writer.publicKey, new Uint8Array(8));
const collection = hash('dev', 'collection');
const first = { stamp: 1, key: 'a', seen: [], value: '1' };
const second = { stamp: 2, key: 'b', seen: [], value: '2' };
const digests = [first, second].map((entry) => entryDigest(author, entry));
const message = signedMessage('entries', collection, sealDigest(author, digests));

test.each([
  ['whole', second],
  ['with a digest for an entry', digests[1]!],
])('a seal %s verifies only if unchanged', (_, other) => {
  const sealed = { author, signature: writer.sign(message), items: [first, other] };
  const isSigned = (change: Partial<SealedEntries>, id = collection): boolean =>
    openSeal({ ...sealed, ...change }).isSigned(id, keys.suite.verify);
  expect(isSigned({})).toBe(true);
  expect(isSigned({ items: [{ ...first, value: '3' }, other] })).toBe(false);
  expect(isSigned({ items: [other, first] })).toBe(false);
  expect(isSigned({ author: author.with(39, 1) })).toBe(false);
  expect(isSigned({ signature: keys.account(1).sign(message) })).toBe(false);
  expect(isSigned({}, hash('dev', 'another collection'))).toBe(false);
});
