/** Describes which seats are ready for new rules, for both the command line and the explorer. */
import type { EpochView } from './schemas.ts';

/** Maximum number of seats that are listed individually. */
const namedCountMax = 16;

/** One sentence per version that seats are ready for. Seats are listed by their current numbers. */
export function readinessTexts({ number, rules, seats }: EpochView): readonly string[] {
  if (rules === undefined) return [];
  const numbers = new Map(seats.map(({ key, seat }) => [key, seat]));
  return rules.ready.map(({ version, keys }) => {
    const names = keys.slice(0, namedCountMax).map((key) => numbers.get(key) ?? key.slice(0, 8));
    const who = `${names.join(', ')}${keys.length > namedCountMax ? ', …' : ''}`;
    const count = `${keys.length} of ${rules.seats} seats ${keys.length === 1 ? 'is' : 'are'}`;
    const start = rules.epoch === number ? 'the next block' : `epoch ${rules.epoch}`;
    const outlook =
      keys.length >= rules.needed
        ? `enough: ${start} is to begin with them`
        : `${rules.needed} are needed`;
    return `${count} ready for rules ${version} (${who}); ${outlook}`;
  });
}
