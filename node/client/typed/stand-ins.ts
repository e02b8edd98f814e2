/**
 * Invents rows for a query that has not fetched them yet. A query that ends at its first missing row then runs
 * on, and shows which other rows it reads. No result depends on this file.
 */
import { quoted } from '../../../protocol/table/row.ts';
import type { RowRead } from '../../definition/list.ts';
import { patternKinds, patternsOf, type ValuePattern } from '../../definition/patterns.ts';
import type { DataDeclaration } from '../../definition/types.ts';

/** A value of a pattern's type. It may break a limit, because a read checks only types. */
function exampleOf([kind, , min, max, ...inner]: ValuePattern): unknown {
  const last = inner.at(-1) as ValuePattern;
  switch (kind) {
    case patternKinds.string:
      return 'a';
    case patternKinds.constant:
      return inner[0];
    case patternKinds.array:
      return [exampleOf(last)];
    case patternKinds.object:
      return Object.fromEntries(
        Object.entries(inner[0] as Record<string, ValuePattern>).map(([name, one]) => [
          name,
          exampleOf(one),
        ]),
      );
    case patternKinds.union:
      return last && exampleOf(last);
    default:
      return Math.min(Math.max(1, Math.ceil(min)), Math.floor(max));
  }
}

/** The name of a collection or an index. */
const kindOf = (read: RowRead): string =>
  (typeof read === 'string' ? read : read.prefix).split(':', 1)[0]!;

export type RowStandIns = {
  /** Remembers the stored lines of a read, as a model for others of its collection or index. */
  readonly learn: (read: RowRead, lines: readonly string[]) => void;
  readonly linesOf: (read: RowRead) => readonly string[];
};

/** @param collections - Their schemas give a model until a row has been fetched. */
export function rowStandIns(collections: DataDeclaration['rows']): RowStandIns {
  /** The lines of each kind, without the start that belongs to their read. */
  const models = new Map<string, readonly string[]>();
  const startOf = (read: RowRead): string =>
    `[${quoted(typeof read === 'string' ? read : read.prefix).slice(0, -1)}`;
  const modelFromSchema = (kind: string): readonly string[] => {
    const { typed } = patternsOf(
      Object.hasOwn(collections, kind) ? collections[kind]!.schema : undefined,
    );
    return typed === null ? [] : [`",${JSON.stringify(exampleOf(typed) ?? null)}]`];
  };
  return {
    learn: (read, lines) => {
      // The library's own rows differ too much, and it does without them.
      if (lines.length === 0 || kindOf(read).startsWith('_')) return;
      const { length } = startOf(read);
      models.set(
        kindOf(read),
        lines.map((line) => line.slice(length)),
      );
    },
    linesOf: (read) => {
      const kind = kindOf(read);
      if (!models.has(kind)) models.set(kind, modelFromSchema(kind));
      return models
        .get(kind)!
        .slice(0, typeof read === 'string' ? 1 : read.limit)
        .map((end) => startOf(read) + end);
    },
  };
}
