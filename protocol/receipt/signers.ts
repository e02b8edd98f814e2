/** What a reader should know of the seats whose word a receipt or state proof rests on. */
import { hex } from '../brand.ts';
import { faultyMax } from '../consensus/seats.ts';
import { heldEpochCount } from '../ledger/epochs/epoch.ts';
import type { Genesis } from '../ledger/genesis.ts';
import type { SeatSet } from './handover.ts';
import { confirmedRenewal } from './renewal.ts';
import { isDevGenesis, type Trust } from './trust.ts';

/** The seats of the final header, beside those that the trust file knows. */
export type Signers = {
  /** Their keys are public: anyone can make the file. */
  readonly isDevelopment: boolean;
  readonly seats: number;
  /** Of these, the ones with keys that the trust file does not know. */
  readonly joined: number;
  /** Keys that the file rests on, and that it shows to have left since the trust file. */
  readonly left: number;
  /** The last epoch of these seats, if the trust file knows that they have changed since. */
  readonly lastEpoch: number | null;
  /** Seats may have left since the trust file, with their bonds, and the file need not tell. */
  readonly mayHaveLeft: boolean;
  /** The fewest seats that consensus does not tolerate, and the least that their bonds cost. */
  readonly takeover: { readonly seats: number; readonly tokens: bigint } | null;
  /** Present if the trust file was renewed beyond this epoch from a single source, which does not count here. */
  readonly confirmedEpoch?: number;
};

/** @param sets - From those of the genesis to those of the final header. */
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
 * The signers of a file with several signed parts: the most doubtful value of each field.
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

/** The first thing to say of a file from a development network. */
export const developmentSentence =
  'Anyone could have made this file, with any content: it is from a development network, whose keys are public.';

/** What weakens the word of the signers, as sentences; none if nothing does. */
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
  // Public keys can do no more harm for having left.
  else if (mayHaveLeft && !signers.isDevelopment)
    sentences.push(
      'It may rest on keys that have left: your trust file is more than two epochs old, and cannot tell. A newer one can.',
    );
  if (confirmedEpoch !== undefined && (left > 0 || (mayHaveLeft && !signers.isDevelopment)))
    sentences.push(
      `Your trust file was renewed from a single source, so it counts only up to epoch ${confirmedEpoch} until a second source confirms it.`,
    );
  return sentences;
}

/** The warnings about all signed parts of a file, each once. */
export function signerWarnings(parts: readonly Signers[]): readonly string[] {
  return [...new Set(parts.flatMap(signerSentences))];
}
