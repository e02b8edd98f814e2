/** Tracks each writer's usage in a collection with a quota, and indexes its entries by age. */
import { entryWeight, keyOfAuthor } from './entry.ts';
import { RecordDraft, type RecordOf, type RecordWork } from './records.ts';
import { type NameAndKey, type NameChange, updateRegion } from './regions.ts';
import type { HeldEntry } from './seal.ts';

/** The next names after `after`, in order: at least `count`, if that many exist. */
export function* namesAfter(
  draft: RecordDraft,
  after: string,
  count: number,
  prefix = '',
): RecordWork<NameAndKey[]> {
  const region = yield* draft.get('region', prefix);
  if (region?.kind !== 'parts') return region?.names.filter(({ name }) => name > after) ?? [];
  const names: NameAndKey[] = [];
  for (const part of region.parts)
    if (names.length < count && part.prefix >= after.slice(0, part.prefix.length))
      names.push(...(yield* namesAfter(draft, after, count - names.length, part.prefix)));
  return names;
}

/** A view of the draft whose regions contain only one writer's names. */
function indexOf(draft: RecordDraft, writer: string): RecordDraft {
  return Object.assign(new RecordDraft(), {
    all: (_table: 'region', keys: readonly string[]) =>
      draft.all(
        'index',
        keys.map((key) => writer + key),
      ),
    set: (_table: 'region', key: string, region: RecordOf<'region'> | null) =>
      draft.set('index', writer + key, region),
  });
}

/** One transaction's changes to the writers' usage. */
export class WriterUsage {
  readonly #changes = new Map<string, { bytes: number; names: Map<string, string | null> }>();
  readonly #stored = new Map<string, number>();
  readonly #draft: RecordDraft;

  constructor(draft: RecordDraft) {
    this.#draft = draft;
  }

  note(entry: HeldEntry, sign: 1 | -1): void {
    const writer = keyOfAuthor(entry.author);
    const change = this.#changes.get(writer) ?? { bytes: 0, names: new Map() };
    this.#changes.set(writer, change);
    change.bytes += sign * entryWeight(entry);
    if (!change.names.delete(entry.name)) change.names.set(entry.name, sign > 0 ? entry.key : null);
  }

  *of(writer: string): RecordWork<number> {
    if (!this.#stored.has(writer))
      this.#stored.set(writer, (yield* this.#draft.get('usage', writer)) ?? 0);
    return Math.max(0, this.#stored.get(writer)! + (this.#changes.get(writer)?.bytes ?? 0));
  }

  *flush(): RecordWork<void> {
    for (const [writer, { names }] of this.#changes) {
      const changes: NameChange[] = [...names].map(([name, key]) => ({ name, key }));
      yield* updateRegion(indexOf(this.#draft, writer), '', changes);
      this.#draft.set('usage', writer, (yield* this.of(writer)) || null);
    }
    this.#changes.clear();
    this.#stored.clear();
  }

  /** A writer's oldest entries, as few as add up to `bytes`; null if too few of them may be removed. */
  *oldest(
    writer: string,
    bytes: number,
    below: string,
    spared: readonly HeldEntry[] = [],
  ): RecordWork<HeldEntry[] | null> {
    yield* this.flush();
    const found: HeldEntry[] = [];
    for (let after = '', left = bytes; ; ) {
      const names = yield* namesAfter(indexOf(this.#draft, writer), after, 1);
      if (names.length === 0) return null;
      for (const one of names) {
        if (one.name >= below) return null;
        after = one.name;
        const entry = (yield* this.#draft.get('place', one.key))?.find(
          ({ name }) => name === after,
        );
        if (entry === undefined || spared.some(({ name }) => name === after)) continue;
        found.push(entry);
        left -= entryWeight(entry);
        if (left <= 0) return found;
      }
    }
  }
}
