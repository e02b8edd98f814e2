/** The checks of `node doctor` that read the ledger: balances, and the seats' addresses for contracts. */
import { addressEntry } from '../../../protocol/attest/signer-list.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import { seatsText } from '../../base/text.ts';
import { lowBalanceText } from '../../client/accounts/low-balance.ts';
import type { Client, EpochView, Finding } from '../../client/http/http.ts';

/** In a larger network, the addresses of only this many seats are checked. */
const checkedSeatCountMax = 128;

/** @param account - The user's account, which is checked along with the owner of this node's seat. */
export async function accountFindings(
  client: Client,
  account: Uint8Array | null,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const [genesis, epoch] = await Promise.all([
    client.genesis({ signal }),
    client.epoch({ signal }),
  ]);
  if (isDevGenesis(genesis)) return [];
  // Seats that never change have no votes to pay for.
  const owner = epoch.ends && epoch.seats.find(({ key }) => key === epoch.own)?.owner;
  const findings: Finding[] = [];
  for (const key of new Set([owner, account && hex(account)])) {
    const cause = key && lowBalanceText(await client.account(unhex(key)!, { signal }), genesis);
    if (cause)
      findings.push({
        name: 'balance',
        state: 'warning',
        cause,
        consequence: 'Without tokens, the account cannot write, submit jobs or vote on members.',
        remedy: `anwansi account send --to ${key} --tokens N --key-file FILE`,
      });
  }
  return [...findings, ...(await addressFindings(client, epoch, signal))];
}

async function addressFindings(
  client: Client,
  { seats }: EpochView,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const lacking: number[] = [];
  for (const { key, seat } of seats.slice(0, checkedSeatCountMax)) {
    const { data } = await client.entries(unhex(key)!, { prefix: addressEntry, limit: 1, signal });
    if (seat !== null && data[0]?.key !== addressEntry) lacking.push(seat);
  }
  if (lacking.length === 0) return [];
  return [
    {
      name: 'attestation',
      state: 'warning',
      cause: `no address for attestations is published by ${seatsText(lacking)}`,
      consequence:
        'This matters only for smart contracts. One stops working for good if a third of the seats cannot sign.',
      remedy:
        'Their operators set network.attest_for, and keep a few tokens in the seat’s account.',
    },
  ];
}
