/** Divides a long campaign among several parts of test:long. SHARE=3/8 selects the third of eight. */
const [share = 1, shares = 1] = (process.env.SHARE ?? '1/1').split('/').map(Number);

export function ownShare<T>(chunks: readonly T[]): T[] {
  return chunks.filter((_, at) => at % shares === share - 1);
}
