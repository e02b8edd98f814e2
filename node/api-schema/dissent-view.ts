/** How often the seats' answers differed from accepted results, as counted by one node. */
import { z } from '@hono/zod-openapi';

const count = z.int().min(0);
const share = z.number().min(0).max(1);
const rateFields = {
  answers: count,
  dissents: count,
  /** The lower end of the 95% Wilson interval of dissents per answer. It assumes independent answers. */
  low: share,
  /** The upper end of that interval. */
  high: share,
};
const rateSchema = z.object(rateFields);
export type DissentRate = z.infer<typeof rateSchema>;

export const dissentSchema = z
  .object({
    /** Height at which the first counted job ended; null until then. */
    sinceHeight: count.nullable(),
    all: rateSchema,
    /** The seats of this epoch. Counts belong to the key, even if its seat number has changed. */
    seats: z.array(z.object({ seat: count, key: z.string(), ...rateFields })),
    /** The requested program, or the programs with the most dissents. */
    programs: z.array(z.object({ program: z.string(), ...rateFields })),
  })
  .openapi('Dissent', { description: 'A count of the past. It is not part of any error bound.' });
/** How often validators disagreed with accepted results, as reported by a node. */
export type DissentView = z.infer<typeof dissentSchema>;

/** The 97.5 % quantile of the normal distribution. */
const z95 = 1.96;

export function dissentRate(answers: number, dissents: number): DissentRate {
  if (answers === 0) return { answers, dissents, low: 0, high: 1 };
  const middle = dissents + z95 ** 2 / 2;
  const half = z95 * Math.sqrt((dissents * (answers - dissents)) / answers + z95 ** 2 / 4);
  const end = (sign: number): number => (middle + sign * half) / (answers + z95 ** 2);
  const low = dissents === 0 ? 0 : end(-1);
  const high = dissents === answers ? 1 : end(1);
  return { answers, dissents, low, high };
}

/** Two significant digits, rounded outward so that an interval never looks narrower than it is. */
function percent(part: number, round: (value: number) => number): string {
  if (part === 0) return '0';
  const unit = 10 ** (Math.floor(Math.log10(100 * part)) - 1);
  return `${Number((round((100 * part) / unit) * unit).toPrecision(3))}`;
}

export function rateText({ answers, dissents, low, high }: DissentRate): string {
  if (answers === 0) return 'no results compared yet';
  const interval = `${percent(low, Math.floor)} to ${percent(high, Math.ceil)} %`;
  return `${dissents} of ${answers} answers (95 % interval: ${interval})`;
}

/** Maximum number of seats, and of programs, that a summary lists. */
const namedMax = 8;

/** One line for all answers, then the seats and programs that have dissented, worst first. */
export function dissentTexts({ sinceHeight, all, seats, programs }: DissentView): string[] {
  const worst = <T extends DissentRate>(rates: readonly T[], name: (one: T) => string) => {
    const found = rates.filter(({ dissents }) => dissents > 0).sort((a, b) => b.low - a.low);
    const lines = found.slice(0, namedMax).map((one) => `${name(one)}: ${rateText(one)}`);
    return found.length > namedMax ? [...lines, 'and more'] : lines;
  };
  const total =
    all.answers > 0 && all.dissents === 0 ? `0 of ${all.answers} answers` : rateText(all);
  return [
    `${total}${sinceHeight === null ? '' : `, counted since height ${sinceHeight}`}`,
    ...worst(seats, ({ seat }) => `seat ${seat}`),
    ...worst(programs, ({ program }) => `program …${program.slice(-12)}`),
  ];
}
