/** A sorted set, in which reading a page costs no more for a long list than for a short one. */

/** A chunk with more members is split in two, so an insertion moves at most this many. */
const chunkCountMax = 512;

export class SortedSet<T extends string | number> {
  /** No chunk is empty. */
  readonly #chunks: T[][] = [];

  get isEmpty(): boolean {
    return this.#chunks.length === 0;
  }

  add(member: T): void {
    if (this.isEmpty) {
      this.#chunks.push([member]);
      return;
    }
    const { number, chunk, at } = this.#find(member);
    if (chunk[at] === member) return;
    chunk.splice(at, 0, member);
    if (chunk.length > chunkCountMax)
      this.#chunks.splice(number + 1, 0, chunk.splice(chunkCountMax / 2));
  }

  delete(member: T): void {
    if (this.isEmpty) return;
    const { number, chunk, at } = this.#find(member);
    if (chunk[at] !== member) return;
    chunk.splice(at, 1);
    if (chunk.length === 0) this.#chunks.splice(number, 1);
  }

  /** Yields the members from `least` upward, or all members. Do not change the set while iterating. */
  *from(least?: T): Generator<T, void, undefined> {
    if (this.isEmpty) return;
    const first = least === undefined ? { number: 0, at: 0 } : this.#find(least);
    for (let number = first.number; number < this.#chunks.length; number++) {
      const chunk = this.#chunks[number]!;
      for (let at = number === first.number ? first.at : 0; at < chunk.length; at++)
        yield chunk[at]!;
    }
  }

  /** The position of a member, or where it would be inserted. */
  #find(member: T): { readonly number: number; readonly chunk: T[]; readonly at: number } {
    const chunks = this.#chunks;
    const number = firstIndex(chunks.length - 1, (index) => chunks[index]!.at(-1)! >= member);
    const chunk = chunks[number]!;
    return { number, chunk, at: firstIndex(chunk.length, (index) => chunk[index]! >= member) };
  }
}

/** The lowest index below `end` at which a monotonic condition holds, or `end` if there is none. */
export function firstIndex(end: number, holds: (index: number) => boolean): number {
  let low = 0;
  let high = end;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Adds a member to the named set, or removes it. Empty sets are deleted. */
export function noteMember<T extends string | number>(
  sets: Map<string, SortedSet<T>>,
  name: string,
  member: T,
  isIn: boolean,
): void {
  const set = sets.get(name) ?? new SortedSet<T>();
  if (isIn) set.add(member);
  else set.delete(member);
  if (set.isEmpty) sets.delete(name);
  else sets.set(name, set);
}
