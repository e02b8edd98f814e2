/** A chain of real blocks with real votes, and proofs about any of its states, sound or not. */
import { fees } from '../../../contracts-sim/fees.ts';
import { nativeSuite } from '../../../node/base/crypto.ts';
import type { SignedTransaction } from '../../../protocol/account/transaction.ts';
import { ledgerRules } from '../../../protocol/ledger/chain.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { historyProofs } from '../../../protocol/receipt/inclusion.ts';
import {
  issueExpiryProof,
  type SignedNonce,
} from '../../../protocol/receipt/state/expiry-proof.ts';
import { issueStateProof, stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { devGenesis, devSeatKeys } from '../../../protocol/receipt/trust/dev-keys.ts';
import { laboratoryOf } from '../../simulation/lone.ts';

/** Starts at time 0. It never leaves epoch 0, so with `epochMs` it runs past the end of that epoch. */
export function expiryChain(version: number, changes: Partial<Genesis> = {}) {
  const dev = devGenesis({ seats: 4, nonce: new Uint8Array(32), timeMs: 0, version });
  const genesis = { ...dev, epochMs: 0, ...changes };
  const rules = ledgerRules(genesis, nativeSuite, fees);
  const book = { seats: () => genesis.seats, learn: () => undefined };
  const lab = laboratoryOf({ rules, keys: devSeatKeys, startMs: 0, book });
  const chains = [lab.genesis];
  const history = { hash: (height: number) => chains[height]!.hash, subtree: () => null };
  const tipMs = () => chains.at(-1)!.header.timeMs;
  const grow = (timeMs: number, ...transactions: SignedTransaction[]): void => {
    const items = transactions.map((signed) => ({ kind: 'transaction', signed }) as const);
    chains.push(lab.block(chains.at(-1)!, chains.length, { timeMs, items }).chain);
  };
  const stateProof = (key: Uint8Array, height = chains.length - 1): Uint8Array => {
    const { header: final, hash, map } = chains[height]!;
    const certificate = lab.certificate('final', final.view, hash);
    return stateProofCodec.encode(
      issueStateProof({ genesis, key, final, certificate, map, history }),
    );
  };
  return {
    genesis,
    chains,
    grow,
    stateProof,
    growPast: (timeMs: number): void => {
      while (tipMs() <= timeMs) grow(tipMs() + genesis.parameters.stepMaxMs);
    },
    /** Proves the nonce in the state at `height`, by default in the last block that could use it. */
    prove: (
      signed: SignedNonce,
      height = chains.findLastIndex(({ header }) => header.timeMs <= signed.latestMs),
    ): Uint8Array => {
      const { header: last, map } = chains[height]!;
      const next = chains[height + 1]!.header;
      const nextProof = historyProofs(history, chains.length - 1, [next.height])!.get(next.height)!;
      return issueExpiryProof(
        signed,
        { last, map, next },
        { anchor: stateProof(stateKeys.epoch()), nextProof },
      );
    },
  };
}
