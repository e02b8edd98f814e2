/** The mean of whole readings, which are its parameters. Sums are exact, so their order does not matter. */
type Sum = { sum: string; count: number };

export const count = (readings: number[]): number => readings.length;

export const map = (at: number, readings: number[]): Sum => ({ sum: `${readings[at]}`, count: 1 });

export function combine(a: Sum, b: Sum): Sum {
  return { sum: `${BigInt(a.sum) + BigInt(b.sum)}`, count: a.count + b.count };
}

export const render = ({ sum, count }: Sum): number => Number(sum) / count;
