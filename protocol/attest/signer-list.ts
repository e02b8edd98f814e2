/** Derives the signer list of an epoch from the state, and finds the lists that a contract must follow. */
import { mark } from '../assert.ts';
import { type Hex, hex, joinBytes, sameBytes, unhex } from '../bytes.ts';
import type { ChainState } from '../ledger/chain.ts';
import { type Genesis, hasEpochs, type Seat } from '../ledger/genesis.ts';
import type { Header } from '../ledger/header.ts';
import { machineStore } from '../ledger/machines/store.ts';
import { StateCursor } from '../ledger/state.ts';
import { evmAddressBytes, type SignedList, type SignerList } from './formats.ts';
import { packSignatures, signedCount, signerQuorum } from './signatures.ts';

/** The entry of a seat's account that has its address. */
export const addressEntry = 'attest';

const dayMs = 86_400_000;

export function publishedAddress({ map }: ChainState, seat: Uint8Array): Uint8Array | null {
  const entry = machineStore(new StateCursor(map)).entry(seat, addressEntry).get();
  // An entry with an envelope is a message from someone else.
  const isValid = entry?.envelope === null && /^0x[\da-f]{40}$/.test(entry.value.text);
  return isValid ? unhex(entry.value.text.slice(2)) : null;
}

export function nextSeats({ map }: ChainState, genesis: Genesis): readonly Seat[] {
  if (!hasEpochs({ genesis })) return genesis.seats;
  return new StateCursor(map).members().map(({ seat }) => seat);
}

/**
 * The list that a block starts, or null if it starts none.
 * @param known - The addresses that need no entry, by the key of their seat.
 */
export function signerListAt(
  parent: Header,
  chain: ChainState,
  genesis: Genesis,
  known: (seat: Hex) => Uint8Array | null,
): SignerList | null {
  mark('O25');
  const epochOf = (header: Header): number =>
    hasEpochs({ genesis }) ? header.epoch : Math.floor((header.timeMs - genesis.timeMs) / dayMs);
  const epoch = epochOf(chain.header);
  if (parent.height > 0 && epoch === epochOf(parent)) return null;
  const addresses = nextSeats(chain, genesis).map(
    ({ publicKey }) => publishedAddress(chain, publicKey) ?? known(hex(publicKey)),
  );
  const signers = addresses.map((address) => address ?? new Uint8Array(evmAddressBytes));
  if (signers.filter(isSet).length < signerQuorum(signers.length)) return null;
  return { epoch, time: Math.floor(chain.header.timeMs / 1_000), signers };
}

export const isSet = (address: Uint8Array): boolean => address.some((byte) => byte !== 0);

function hasSameSigners({ list: a }: SignedList, { list: b }: SignedList): boolean {
  return sameBytes(joinBytes(a.signers), joinBytes(b.signers));
}

/** The signers that the list at an index replaces; its own if they have never changed. */
export function replacedSigners(lists: readonly SignedList[], at: number): readonly Uint8Array[] {
  const other = lists.findLast((one, index) => index < at && !hasSameSigners(one, lists[at]!));
  return (other ?? lists[at]!).list.signers;
}

/** The newest lists are all kept, because their signatures may still be arriving. */
export const recentListCount = 3;

/** Drops the older lists that neither change the signers nor have more signatures for that change. */
export function listsToKeep(lists: readonly SignedList[]): readonly SignedList[] {
  const kept: SignedList[] = [];
  for (const [at, one] of lists.entries()) {
    const last = kept.at(-1);
    const support = ({ signatures }: SignedList): number =>
      signedCount(replacedSigners(kept, kept.length - 1), signatures);
    const isRecent = at >= lists.length - recentListCount;
    if (
      isRecent ||
      last === undefined ||
      !hasSameSigners(last, one) ||
      support(one) > support(last)
    )
      kept.push(one);
  }
  return kept;
}

export type ListUpdate = { readonly list: SignerList; readonly packed: Uint8Array };

/** The fewest updates that take a contract from its signers to the latest list that it can reach. */
export function updatePath(
  signers: readonly Uint8Array[],
  later: readonly SignedList[],
): readonly ListUpdate[] {
  mark('O27');
  const paths: (readonly ListUpdate[])[] = [[]];
  for (const { list, signatures } of later)
    for (const path of paths.toSorted((a, b) => a.length - b.length)) {
      const packed = packSignatures(path.at(-1)?.list.signers ?? signers, signatures);
      if (packed === null) continue;
      paths.push([...path, { list, packed }]);
      break;
    }
  return paths.at(-1)!;
}
