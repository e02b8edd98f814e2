/**
 * Finds out what 32 bytes identify, before tokens or rights are given to them.
 *
 * Keys, addresses and ids are all written as 64 hexadecimal digits, and one hash in 16 is also a valid
 * public key. So a key that the chain does not know is looked up as every other kind of identifier. The
 * node's responses are not verified, and a failed lookup counts as no match, so this only catches
 * mistakes.
 */

import type { Action } from '../../../protocol/account/transaction.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { portableKeys, validPublicKey } from '../../../protocol/crypto/signature.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { publicKeyBytes } from '../../../protocol/params.ts';
import { featuresOf } from '../../../protocol/versions.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { nullIfNotFound } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import { call } from '../http/json-request.ts';
import { transportOf } from '../http/transport.ts';
import { findAddress } from './addresses.ts';

const descriptions = {
  secret: 'your secret key, which you must not share',
  machine: 'the address of a machine',
  'deleted-machine': 'the address of a deleted machine',
  table: 'the address of a table',
  address: 'a published address (`anwansi address find` shows the key of its owner)',
  job: 'the id of a job',
  transaction: 'the id of a transaction',
  block: 'the hash of a block',
  network: 'the id of the network',
  'vrf-key': 'the VRF key of a validator',
  unknown: 'not a valid public key',
} as const;

/** What a value turned out to be when the public key of an account was expected. */
export type IdentifierKind = keyof typeof descriptions;

/** An identifier of another kind was given for an account. `detail.kind` says what it is. */
export class IdentifierError extends ProtocolError<{
  readonly code: 'IDENTIFIER_KIND';
  readonly kind: IdentifierKind;
}> {
  constructor(bytes: Uint8Array, kind: IdentifierKind) {
    const shown = kind === 'secret' ? 'the value' : hex(bytes);
    super(
      { code: 'IDENTIFIER_KIND', kind },
      `expected the public key of an account, but ${shown} is ${descriptions[kind]}`,
    );
  }
}

export type IdentifierOptions = {
  readonly node: Client;
  readonly signal?: AbortSignal | undefined;
  /** The caller's public key, so that its secret key is recognized. */
  readonly own?: Uint8Array | undefined;
};

/** What the bytes identify, if not an account; null if nothing is found. */
async function otherKind(
  bytes: Uint8Array,
  { node, signal, own }: IdentifierOptions,
): Promise<IdentifierKind | null> {
  const asking = { signal };
  const holds = (question: () => Promise<unknown>): Promise<boolean> =>
    question().then(Boolean, () => {
      signal?.throwIfAborted();
      return false;
    });
  const isInUse = async (): Promise<boolean> => {
    const { tokens, seats } = await node.account(bytes, asking);
    return tokens !== '0' || seats.length > 0;
  };
  // Check this first, so that the secret key is never sent to the node. Other secret keys cannot be
  // recognized by their balance: anybody could then block a key by funding the account that has that key
  // as its secret.
  if (own !== undefined && sameBytes(own, portableKeys(bytes).publicKey)) return 'secret';

  let isDeleted = false;
  const isMachine = await holds(async () => {
    isDeleted = (await node.machine(bytes, asking)).deleted === true;
    return true;
  });
  if (isMachine) return isDeleted ? 'deleted-machine' : 'machine';
  if (validPublicKey(bytes) && (await holds(isInUse))) return null;

  const questions: readonly (readonly [IdentifierKind, () => Promise<unknown>])[] = [
    ['table', async () => (await node.state(tableKeys.head(bytes), asking)).value],
    ['job', async () => node.job(hex(bytes), asking)],
    ['transaction', async () => node.transaction(hex(bytes), asking)],
    ['block', async () => node.header(hex(bytes), asking)],
    ['address', async () => findAddress(node, bytes, asking)],
    ['network', async () => sameBytes(bytes, networkId(await node.genesis(asking)))],
    [
      'vrf-key',
      async () =>
        (await node.genesis(asking)).seats.some(({ vrfPublicKey }) =>
          sameBytes(bytes, vrfPublicKey),
        ),
    ],
  ];
  const answers = await Promise.all(questions.map(([, question]) => holds(question)));
  return questions[answers.indexOf(true)]?.[0] ?? null;
}

/**
 * Checks the subject of a query: an account or machine, which need not exist.
 * @throws IdentifierError
 */
export async function checkOwner(bytes: Uint8Array, options: IdentifierOptions): Promise<void> {
  const kind = await otherKind(bytes, options);
  if (kind !== null && kind !== 'machine' && kind !== 'deleted-machine')
    throw new IdentifierError(bytes, kind);
}

/**
 * Checks the recipient of tokens, a capability or a right.
 * @param accepted - Whether a machine can be the recipient too.
 * @throws IdentifierError
 */
export async function checkRecipient(
  bytes: Uint8Array,
  accepted: 'account' | 'account-or-machine',
  options: IdentifierOptions,
): Promise<void> {
  // The codecs report a wrong length.
  if (bytes.length !== publicKeyBytes) return;
  const kind = await otherKind(bytes, options);
  if (kind === null ? validPublicKey(bytes) : kind === 'machine' && accepted !== 'account') return;
  // The lookup of a machine may have failed, and that must not be reported as a wrong identifier.
  if (kind === null && accepted !== 'account' && (await isLiveMachine(bytes, options))) return;
  throw new IdentifierError(bytes, kind ?? 'unknown');
}

async function isLiveMachine(address: Uint8Array, { node, signal }: IdentifierOptions) {
  const machine = await node.machine(address, { signal }).catch(nullIfNotFound);
  return machine !== null && machine.deleted !== true;
}

/** Whether this is the address of a table that pays for its own schedule, from rules 8. */
export async function hasTableBalance(
  bytes: Uint8Array,
  { node, signal, own }: IdentifierOptions,
): Promise<boolean> {
  // A secret key must not reach the node.
  if (own !== undefined && sameBytes(own, portableKeys(bytes).publicKey)) return false;
  if (!featuresOf((await node.status({ signal })).rules).schedule) return false;
  const request = { params: { address: hex(bytes) } };
  const view = call(transportOf(node), routes.table, request, { signal });
  return (await view.catch(nullIfNotFound))?.schedule !== undefined;
}

async function checkPayee(bytes: Uint8Array, options: IdentifierOptions): Promise<void> {
  await checkRecipient(bytes, 'account-or-machine', options).catch(async (error: unknown) => {
    const isTable = error instanceof IdentifierError && error.detail.kind === 'table';
    if (!isTable || !(await hasTableBalance(bytes, options))) throw error;
  });
}

/** Checks the recipients of the actions. @throws IdentifierError */
export async function checkActions(
  actions: readonly Action[],
  options: IdentifierOptions,
): Promise<void> {
  for (const action of actions) {
    if (action.kind === 'transfer') await checkPayee(action.to, options);
    if (action.kind === 'entrust') await checkRecipient(action.to, 'account', options);
    if (action.kind === 'admit') await checkRecipient(action.key, 'account', options);
    if (action.kind === 'motion' && action.change.kind === 'issue')
      await checkRecipient(action.change.to, 'account-or-machine', options);
  }
}
