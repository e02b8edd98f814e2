/**
 * Prints a batch of made-up meters or readings. The same arguments always give the same lines.
 *
 *     node generate.mjs meters COUNT UTILITY [HOLDER]   The first three meters belong to HOLDER.
 *     node generate.mjs readings COUNT DAY
 */
import { createHash } from 'node:crypto';

const [kind, count, utilityOrDay, holder] = process.argv.slice(2);
if (!['meters', 'readings'].includes(kind) || !/^\d+$/.test(count) || !utilityOrDay) {
  console.error('usage: generate.mjs meters COUNT UTILITY [HOLDER] | readings COUNT DAY');
  process.exit(2);
}

const seededBytes = (seed, outputLength) =>
  createHash('shake256', { outputLength }).update(seed).digest();
const wattsOf = (number) => 3000 + (number % 50) * 200;

function meter(number) {
  return {
    utility: utilityOrDay,
    holder: holder && number < 3 ? holder : seededBytes(`holder ${number}`, 32).toString('hex'),
    latitude: 5 + (number % 45),
    watts: wattsOf(number),
    firstDay: '2025-01-01',
  };
}

/** Sun from 6:00 to 18:00, with clouds, and now and then a spike from a faulty meter. */
function dayOfReadings(number) {
  const readings = [...seededBytes(`${utilityOrDay} ${number}`, 96)].map((random, quarter) => {
    const sun = Math.max(0, Math.sin(((quarter - 24) / 48) * Math.PI));
    const share = random === 0 ? 20 : sun * (0.5 + random / 1000);
    return Math.round((wattsOf(number) / 4) * share);
  });
  return { day: utilityOrDay, readings };
}

for (let number = 0; number < Number(count); number++) {
  const message = kind === 'meters' ? meter(number) : dayOfReadings(number);
  console.log(JSON.stringify({ key: `meter:m${number}`, message }));
}
