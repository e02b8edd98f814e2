/** A persistent map: older versions never change, and updating the latest version copies nothing. */
/** The difference between an earlier version and the next one: one entry. */
type Difference<K, V> = {
  readonly next: Versions<K, V>;
  readonly key: K;
  /** Undefined if the earlier version does not have the key. */
  readonly value: V | undefined;
};

/**
 * One immutable version of a map. All related versions share one table, which belongs to the version
 * that was read or created last. Each of the others stores the one entry in which it differs from the
 * next. So a state that is replaced ten thousand times is not copied ten thousand times, and a version
 * that is no longer referenced takes no memory.
 */
export class Versions<K, V> {
  #table: Map<K, V> | null;
  #difference: Difference<K, V> | null = null;

  /** Creates a first version, which takes ownership of the table. */
  constructor(table: Map<K, V> = new Map()) {
    this.#table = table;
  }

  get size(): number {
    return this.#whole().size;
  }

  get(key: K): V | undefined {
    return this.#whole().get(key);
  }

  has(key: K): boolean {
    return this.#whole().has(key);
  }

  /** A snapshot of the entries; versions that are later derived from this one do not affect it. */
  entries(): readonly (readonly [K, V])[] {
    return [...this.#whole()];
  }

  keys(): readonly K[] {
    return [...this.#whole().keys()];
  }

  /** The next version: this one with one entry added or replaced. */
  with(key: K, value: V): Versions<K, V> {
    const table = this.#whole();
    const next = new Versions<K, V>(table);
    this.#table = null;
    this.#difference = { next, key, value: table.get(key) };
    table.set(key, value);
    return next;
  }

  /** The table, taken over from the version that has it. */
  #whole(): Map<K, V> {
    if (this.#table !== null) return this.#table;
    const older: Versions<K, V>[] = [];
    let holder: Versions<K, V> = this;
    while (holder.#table === null) {
      older.push(holder);
      holder = holder.#difference!.next;
    }
    const table = holder.#table;
    for (const version of older.reverse()) {
      const { key, value } = version.#difference!;
      holder.#difference = { next: version, key, value: table.get(key) };
      holder.#table = null;
      if (value === undefined) table.delete(key);
      else table.set(key, value);
      version.#difference = null;
      holder = version;
    }
    this.#table = table;
    return table;
  }
}
