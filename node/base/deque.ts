/** A queue that also takes items back at its front. `Array.shift` would copy a long array each time. */

export class Deque<T> {
  /** The first item is the last one of `#front`. `#back` has the later items, in order. */
  #front: T[] = [];
  #back: T[] = [];

  get length(): number {
    return this.#front.length + this.#back.length;
  }

  push(item: T): void {
    this.#back.push(item);
  }

  /** Removes the first item; undefined if there is none. */
  shift(): T | undefined {
    if (this.#front.length === 0) [this.#front, this.#back] = [this.#back.reverse(), []];
    return this.#front.pop();
  }

  /** Puts the items before all others, in their order. */
  unshift(items: readonly T[]): void {
    for (const item of items.toReversed()) this.#front.push(item);
  }
}
