/** Keeps the seat's address in the state while its operator has attestations turned on. */

import { transactionMessage } from '../../../protocol/account/transaction.ts';
import { evmHex } from '../../../protocol/attest/abi.ts';
import { addressEntry, publishedAddress } from '../../../protocol/attest/signer-list.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { presentPrice } from '../../../protocol/ledger/accounts/transaction-price.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { emptyUpdate } from '../../../protocol/machine/value.ts';
import { createBidder, lifeMs } from '../../api-schema/bids.ts';
import { codeEntry } from '../../base/codes.ts';
import type { AttestHost } from './wire.ts';

/** Returns a function to call regularly. It sends a transaction if the entry is not as it should be. */
export function addressKeeper({ node, signer, accounts, warn }: AttestHost): () => void {
  let pendingUntilMs = 0;
  let attempts = 0;
  let reported: string | null = null;
  return () => {
    const { final } = node.state();
    if (signer === null || final.header.timeMs <= pendingUntilMs || node.chainLag() !== null)
      return;
    const { keys, evm } = signer;
    const published = publishedAddress(final, keys.publicKey);
    const isOn = accounts.length > 0;
    if (isOn === (published !== null && sameBytes(published, evm().address))) return;
    const value = isOn ? { text: evmHex(evm().address), capabilities: [] } : null;
    const actions = [
      { kind: 'update', ...emptyUpdate, writes: [{ key: addressEntry, value }] },
    ] as const;
    const cursor = new StateCursor(final.map);
    const status = {
      rules: node.rules.version,
      transactionPrice: `${presentPrice(cursor, node.rules)}`,
      final: final.header,
    };
    const { first } = createBidder(
      { actions, account: keys.publicKey },
      node.rules.genesis,
      status,
    );
    const signature = keys.sign(transactionMessage(first));
    const verdict = node.submitTransaction({ transaction: first, signature });
    // A transaction that fails in its block still costs its price, so each repetition waits longer.
    if (verdict.verdict === 'accept') pendingUntilMs = final.header.timeMs + lifeMs * ++attempts;
    else if (reported !== verdict.code) {
      reported = verdict.code;
      warn(
        `attest_for cannot take effect until the account ${hex(keys.publicKey)} has paid a few tokens for a transaction: ${codeEntry(reported)?.meaning ?? reported}`,
      );
    }
  };
}
