/** Divides a long campaign among several parts of test:long. SHARE=3/8 selects the third of eight. */
export function ownShare<T>(chunks: readonly T[], fraction = process.env.SHARE ?? '1/1'): T[] {
  const [share = 1, shares = 1] = fraction.split('/').map(Number);
  return chunks.filter((_, at) => at % shares === share - 1);
}
