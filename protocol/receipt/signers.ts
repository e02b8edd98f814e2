/** What a reader should know about the seats whose signatures a receipt or state proof relies on. */
import { hex } from '../bytes.ts';
import { heldEpochCount } from '../ledger/epoch-record.ts';
import type { Genesis } from '../ledger/genesis.ts';
import { faultyMax } from '../params.ts';
import type { SeatSet } from './handover.ts';
import { confirmedRenewal } from './trust/renewal.ts';
import { isDevGenesis, type Trust } from './trust/trust.ts';

/** The seats of the final header, compared with the seats that the trust file knows. */
export type Signers = {
  /** Their keys are public, so anyone could have made the file. */
  readonly isDevelopment: boolean;
  readonly seats: number;
  /** How many of these seats have keys that the trust file does not know. */
  readonly joined: number;
  /** How many keys that the file relies on have, according to the file, left since the trust file. */
  readonly left: number;
  /** The last epoch of these seats, if the trust file knows that they have changed since. */
  readonly lastEpoch: number | null;
  /**
   * Seats may have left with their bonds since the trust file, and the file would not have to show it.
   */
  readonly mayHaveLeft: boolean;
  /** The smallest number of seats that consensus cannot tolerate, and the minimum cost of their bonds. */
  readonly takeover: { readonly seats: number; readonly tokens: bigint } | null;
  /**
   * Present if the trust file was renewed past this epoch from a single source; that renewal is ignored.
   */
  readonly confirmedEpoch?: number;
};

/** @param sets - The seat sets from the genesis up to the final header. */
export function signersOf(
  genesis: Genesis,
  sets: readonly SeatSet[],
  trust: Trust | null,
  nowMs: number | undefined,
): Signers {
  const { epochMs = 0, leastBond = 0n } = genesis;
  const renewed = trust?.kind === 'checkpoint' ? trust.renewed : undefined;
  const confirmed = confirmedRenewal(renewed);
  const keysOf = ({ seats }: SeatSet): string[] => seats.map(({ publicKey }) => hex(publicKey));
  const unpinned = sets.slice(Math.min(confirmed?.changes.length ?? 0, sets.length - 1));
  const known = new Set(keysOf(unpinned[0]!));
  const last = new Set(keysOf(sets.at(-1)!));
  const freeMs = (confirmed?.timeMs ?? genesis.timeMs) + heldEpochCount * epochMs;
  const seats = faultyMax(last.size) + 1;
  return {
    isDevelopment: isDevGenesis(genesis),
    seats: last.size,
    joined: [...last].filter((key) => !known.has(key)).length,
    left: new Set(unpinned.flatMap(keysOf).filter((key) => !last.has(key))).size,
    lastEpoch: renewed?.changes[sets.length - 1]?.after ?? null,
    mayHaveLeft: epochMs > 0 && (nowMs === undefined || nowMs > freeMs),
    takeover: epochMs === 0 ? null : { seats, tokens: BigInt(seats) * leastBond },
    ...(renewed?.confirmed && { confirmedEpoch: renewed.confirmed.epoch }),
  };
}

/**
 * The signers of a file with several signed parts: the worst value of each field.
 * @param parts - At least one.
 */
export function jointSigners(parts: readonly Signers[]): Signers {
  const newest = parts.reduce((most, one) => (one.joined >= most.joined ? one : most));
  const lastEpochs = parts.flatMap(({ lastEpoch }) => lastEpoch ?? []);
  return {
    ...newest,
    isDevelopment: parts.some(({ isDevelopment }) => isDevelopment),
    left: Math.max(...parts.map(({ left }) => left)),
    lastEpoch: lastEpochs.length === 0 ? null : Math.min(...lastEpochs),
    mayHaveLeft: parts.some(({ mayHaveLeft }) => mayHaveLeft),
  };
}

/** The first warning to show for a file from a development network. */
export const developmentSentence =
  'Anyone could have made this file, with any content: it is from a development network, whose keys are public.';

/** The warnings about the signers, as sentences; empty if there are none. */
export function signerSentences(signers: Signers): readonly string[] {
  const { seats, joined, left, lastEpoch, mayHaveLeft, takeover, confirmedEpoch } = signers;
  const sentences: string[] = [];
  if (joined > 0)
    sentences.push(
      `${joined} of the ${seats} seats joined since your trust file. One owner can hold many: ` +
        `${takeover!.seats} are enough to take over the network, for bonds of ${takeover!.tokens} tokens or more.`,
    );
  if (lastEpoch !== null)
    sentences.push(
      `It rests on keys that may have nothing at stake: the seats that signed it changed after epoch ${lastEpoch}. A node can issue it again, signed by today's seats.`,
    );
  else if (left > 0)
    sentences.push(
      `It rests on ${left === 1 ? 'a key that has' : `${left} keys that have`} left since your trust file, and may have nothing at stake. A newer trust file does not need ${left === 1 ? 'it' : 'them'}.`,
    );
  // Development keys are public anyway, so their leaving adds no risk.
  else if (mayHaveLeft && !signers.isDevelopment)
    sentences.push(
      'It may rest on keys that have left: your trust file is more than two epochs old, and cannot tell. A newer one can.',
    );
  if (confirmedEpoch !== undefined && (left > 0 || (mayHaveLeft && !signers.isDevelopment)))
    sentences.push(
      `Your trust file was renewed from a single source. It counts up to epoch ${confirmedEpoch} until a second source confirms it.`,
    );
  return sentences;
}

/** The warnings about all signed parts of a file, each once. */
export function signerWarnings(parts: readonly Signers[]): readonly string[] {
  return [...new Set(parts.flatMap(signerSentences))];
}
