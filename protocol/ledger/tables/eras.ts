/**
 * Summarizes the records of a table as *eras*, which an audit can use after the records are overwritten.
 * An era is a range of versions with the same origin: one program, edits, or deletions.
 */
import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { extended, list, nullable, oneOf, type ShapeOf, struct } from '../../codec/schema.ts';
import { isConversion } from '../../table/encoding/change.ts';
import { cidShape, countShape } from '../../table/encoding/rounds.ts';
import { type StateCursor, stateKey } from '../state.ts';
import { type TransitionRecord, tableStore, transitionCountMax } from './store.ts';

export const eraCountMax = 64;
/** The records that are summarized for each new one, so that a table from earlier rules catches up. */
const catchUpCount = 4;

const eraShape = struct({
  /** The era's first version. */
  version: countShape,
  origin: oneOf(['program', 'edit', 'deletion']),
  program: nullable(cidShape),
  /** The root before the era; null for deletions. */
  root: nullable(cidShape),
});
export type TableEra = ShapeOf<typeof eraShape>;

const summaryFields = {
  /** The number of the next record to summarize, and the last version of the last era. */
  next: countShape,
  version: countShape,
  eras: list(eraShape, eraCountMax),
};
/** `converted` is the version that the last conversion made. It lies in an era, but changed no row. */
const erasShape = extended(summaryFields, { converted: countShape });
export type TableEras = ShapeOf<typeof erasShape>;
export const tableErasCodec: Codec<TableEras> = /* @__PURE__ */ codec(
  'table eras',
  8_192,
  erasShape,
);

export function erasKey(table: Uint8Array): Uint8Array {
  return stateKey('table-eras/', table);
}

/** Call this before `record` overwrites an older one. @see spec/protocol/table.md Z82 */
export function advanceEras(
  cursor: StateCursor,
  table: Uint8Array,
  record: TransitionRecord,
): void {
  mark('Z82');
  const place = cursor.place(tableErasCodec, erasKey(table));
  const recordAt = (number: number): TransitionRecord =>
    number === record.number ? record : tableStore(cursor).transition(table, number).existing();
  const oldest = Math.max(0, record.number - transitionCountMax);
  let summary = place.get() ?? {
    next: oldest,
    version: oldest === 0 ? 0 : recordAt(oldest).version,
    eras: [],
  };
  for (let count = 0; count < catchUpCount && summary.next <= record.number; count++)
    summary = withRecord(summary, recordAt(summary.next));
  place.set(summary);
}

/** The era that a complete transition begins or continues. */
export function eraOf({ version, isEdit, program, root }: TransitionRecord): TableEra {
  return { version: version + 1, origin: isEdit ? 'edit' : 'program', program, root };
}

function withRecord(summary: TableEras, record: TransitionRecord): TableEras {
  const { version, eras } = summary;
  const isDone = record.outcome.kind === 'done';
  // Only a deletion makes a version without a record.
  const deletion = { version: version + 1, origin: 'deletion', program: null, root: null } as const;
  const before = record.version > version ? withEra(eras, deletion) : eras;
  return {
    ...summary,
    ...(isDone && isConversion(record) && { converted: record.version + 1 }),
    next: record.number + 1,
    version: record.version + Number(isDone),
    eras: isDone && !isConversion(record) ? withEra(before, eraOf(record)) : before,
  };
}

function withEra(eras: readonly TableEra[], era: TableEra): readonly TableEra[] {
  const last = eras.at(-1);
  const continues =
    last?.origin === era.origin && (era.program === null || sameBytes(last.program!, era.program));
  return continues ? eras : [...eras, era].slice(-eraCountMax);
}
