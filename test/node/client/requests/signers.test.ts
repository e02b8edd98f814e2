// Goal: keys and passkeys make signatures that others accept, survive storage, and fail with typed errors.
// Method: Node's WebCrypto and a software authenticator sign, and `node:crypto` verifies.
import { createHash, generateKeyPairSync, KeyObject, verify } from 'node:crypto';
import { afterEach, expect, test, vi } from 'vitest';
import { parseRequest } from '../../../../node/client/requests/parse.ts';
import {
  createPasskey,
  findPasskey,
  passkeyOf,
} from '../../../../node/client/requests/passkeys.ts';
import { signRequest } from '../../../../node/client/requests/request.ts';
import { createSigner, signerOf } from '../../../../node/client/requests/signers.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { installAuthenticator } from '../../../support/tables/authenticator.ts';

const text = utf8('a request');
const sha256 = (data: string | Uint8Array) => createHash('sha256').update(data).digest();
const failsWith = (call: Promise<unknown>, code: string) =>
  expect(call).rejects.toMatchObject({ code });

afterEach(() => {
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
});

test.each([
  ['ed25519', null, 32],
  ['p256', 'sha256', 65],
] as const)('a stored %s key signs, and cannot be exported', async (kind, hash, keyBytes) => {
  const created = await createSigner(kind);
  const signer = await signerOf(structuredClone(created.keys));
  expect([signer.kind, signer.id, signer.publicKey.length]).toEqual([kind, created.id, keyBytes]);
  expect(signer.keys.privateKey.extractable).toBe(false);
  const key = { key: KeyObject.from(created.keys.publicKey), dsaEncoding: 'ieee-p1363' } as const;
  const { signature } = await signer.sign(text);
  expect(verify(hash, text, key, signature)).toBe(true);
  expect(verify(hash, utf8('another'), key, signature)).toBe(false);
});

test('rejects other algorithms, and explains a browser without Ed25519 or WebCrypto', async () => {
  const p384 = { name: 'ECDSA', namedCurve: 'P-384' };
  await failsWith(
    signerOf(await crypto.subtle.generateKey(p384, false, ['sign'])),
    'SIGNER_INVALID',
  );
  await failsWith(signerOf(undefined as never), 'SIGNER_INVALID');
  await failsWith(createSigner('toString' as never), 'SIGNER_INVALID');
  const lack = new DOMException('', 'NotSupportedError');
  vi.spyOn(crypto.subtle, 'generateKey').mockRejectedValue(lack);
  await failsWith(createSigner(), 'SIGNER_UNSUPPORTED');
  vi.stubGlobal('crypto', {});
  await failsWith(createSigner('p256'), 'SIGNER_UNSUPPORTED');
});

test('a stored passkey signs the hash of the text, and returns r and s', async () => {
  const device = installAuthenticator();
  const created = await createPasskey({ userName: 'ama', relyingParty: 'example.com' });
  await createPasskey({ userName: 'jonas', relyingParty: 'example.com' });
  const signer = passkeyOf(JSON.parse(JSON.stringify(created.saved)));
  expect([signer.id, device.prompts]).toEqual([created.id, 2]);
  const key = { key: device.passkeys[0]!.publicKey, dsaEncoding: 'ieee-p1363' } as const;
  // DER gives r and s different lengths in most signatures.
  for (let count = 0; count < 20; count++) {
    const { signature, authenticatorData, clientData } = await signer.sign(text);
    expect(JSON.parse(clientData!).challenge).toBe(sha256(text).toString('base64url'));
    const covered = Buffer.concat([authenticatorData!, sha256(clientData!)]);
    expect(verify('sha256', covered, key, signature)).toBe(true);
  }
});

test('finds the public key of a passkey from two signatures', async () => {
  const device = installAuthenticator();
  for (let count = 0; count < 8; count++) {
    const { id, saved } = await createPasskey({ userName: 'ama' });
    device.prompts = 0;
    expect(await findPasskey()).toMatchObject({ id, saved });
    expect(device.prompts).toBe(2);
  }
  const throwing = () => {
    throw new TypeError('Illegal invocation');
  };
  for (const getPublicKey of [() => null, () => new ArrayBuffer(91), throwing]) {
    device.getPublicKey = getPublicKey;
    const { publicKey } = await createPasskey({ userName: 'jonas' });
    const spki = device.passkeys.at(-1)!.publicKey.export({ type: 'spki', format: 'der' });
    expect(Buffer.from(publicKey)).toEqual(spki.subarray(-65));
  }
});

test('accepts a signature whose integers are padded, but not one that is cut short', async () => {
  const device = installAuthenticator();
  const { id } = await createPasskey({ userName: 'ama' });
  const padded = (integer: Buffer) => [2, integer[1]! + 1, 0, ...integer.subarray(2)];
  device.encode = (der) => {
    const integers = [der.subarray(2, 4 + der[3]!), der.subarray(4 + der[3]!)];
    return Buffer.of(0x30, der[1]! + 2, ...integers.flatMap(padded));
  };
  expect((await findPasskey()).id).toBe(id);
  device.encode = (der) => der.subarray(0, -1);
  await failsWith(findPasskey(), 'SIGNER_UNSUPPORTED');
});

test('finds no key if the two signatures have different keys', async () => {
  const device = installAuthenticator();
  await createPasskey({ userName: 'ama' });
  Object.defineProperty(device.passkeys[0], 'privateKey', {
    get: () => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey,
  });
  await failsWith(findPasskey(), 'SIGNER_INVALID');
});

test('explains why a passkey is not available', async () => {
  await failsWith(createPasskey({ userName: 'ama' }), 'SIGNER_UNSUPPORTED');
  const device = installAuthenticator();
  await failsWith(findPasskey(), 'SIGNER_CANCELED');
  await failsWith(createPasskey({ userName: '' }), 'SIGNER_INVALID');
  const foreign = { userName: 'ama', relyingParty: 'example.org' };
  await failsWith(createPasskey(foreign), 'SIGNER_UNSUPPORTED');
  device.failure = 'NotSupportedError';
  await failsWith(createPasskey({ userName: 'ama' }), 'SIGNER_UNSUPPORTED');
  const signer = await createPasskey({ userName: 'ama' });
  device.failure = 'OperationError';
  await failsWith(signer.sign(text), 'SIGNER_BUSY');
  device.failure = 'NotAllowedError';
  await failsWith(signer.sign(text), 'SIGNER_CANCELED');
  for (const saved of [null, { ...signer.saved, publicKey: '04' }])
    expect(() => passkeyOf(saved as never)).toThrow(
      expect.objectContaining({ code: 'SIGNER_INVALID' }),
    );
  Object.assign(device.passkeys[0]!, generateKeyPairSync('rsa', { modulusLength: 1024 }));
  await failsWith(findPasskey(), 'SIGNER_UNSUPPORTED');
});

test('`parseRequest` keeps only the fields of a request, and rejects anything else', async () => {
  installAuthenticator();
  const body = JSON.parse(`${'['.repeat(32)}"\\n\\"[["${']'.repeat(32)}`);
  const scope = { table: 'a'.repeat(64), createdMs: 1 };
  for (const signer of [await createSigner(), await createPasskey({ userName: 'ama' })]) {
    const request = await signRequest(signer, scope, { key: 'k', body, deadlineMs: 5 });
    const { signed } = request.message;
    const padded = { key: 'k', id: 1, message: { mint: 1, signed: { ...signed, pad: 1 } } };
    expect(parseRequest(padded)).toEqual(request);
    expect(() => parseRequest(JSON.stringify(request))).toThrow('JSON.parse');
    const changed = (fields: object) => ({
      key: 'k',
      message: { signed: { ...signed, ...fields } },
    });
    const malformed = [
      { ...request, key: '$describe' },
      ...[null, 7, 'text', [], { key: 'k' }, { key: 'k', message: { mint: 1 } }],
      ...Object.entries(signed).flatMap(([name, value]) =>
        [undefined, '', [value], -1].map((other) => changed({ [name]: other })),
      ),
    ];
    const unsendable = [{ ...request, key: 7 }, changed({ body: '1'.repeat(16_384) })];
    for (const [inputs, code] of [
      [malformed, 'REQUEST_INVALID'],
      [unsendable, 'TABLE_BATCH'],
    ] as const)
      for (const json of inputs)
        expect(() => parseRequest(json)).toThrow(expect.objectContaining({ code }));
  }
});
