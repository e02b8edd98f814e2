/** Says who is ready for other rules, in the same words on the command line and in the console. */
import type { EpochView } from './schemas.ts';

/** Seats that are named one by one. */
const namedCountMax = 16;

/** A sentence for each version that seats are ready for. Seats have their numbers of now. */
export function readinessTexts({ rules, seats }: EpochView): readonly string[] {
  if (rules === undefined) return [];
  const numbers = new Map(seats.map(({ key, seat }) => [key, seat]));
  return rules.ready.map(({ version, keys }) => {
    const names = keys.slice(0, namedCountMax).map((key) => numbers.get(key) ?? key.slice(0, 8));
    const who = `${names.join(', ')}${keys.length > namedCountMax ? ', …' : ''}`;
    const count = `${keys.length} of ${rules.seats} seats ${keys.length === 1 ? 'is' : 'are'}`;
    const outlook =
      keys.length >= rules.needed
        ? `enough: epoch ${rules.epoch} is to begin with them`
        : `${rules.needed} are needed`;
    return `${count} ready for rules ${version} (${who}); ${outlook}`;
  });
}
