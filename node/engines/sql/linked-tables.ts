/**
 * Links small tables into the engine, and extracts them again.
 *
 * The tables are an additional data segment, and the memory is enlarged to fit it. The segment starts
 * with its length. Then, for each table, it has the name and columns as JSON, followed by the rows, each
 * of the two prefixed with its length.
 */

import { joinBytes, sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import { Reader } from '../../../protocol/wasm/reader.ts';
import { moduleMagic } from '../../../protocol/wasm/sections.ts';
import { SqlError } from '../../base/sql-error.ts';
import {
  encodeData,
  encodeList,
  encodeMemory,
  readSections,
  readSized,
  sectionIds,
  sectionParts,
  word,
} from '../../program/linker/sections.ts';
import { columnCode, columnOfCode } from './planner/planned-table.ts';
import { type LinkedTable, type SqlTable, sqlTypes } from './table.ts';

/** Pages of the engine's memory: enough for an item and a few groups. */
export const enginePages = 32;
/** The address of the segment, above all of the engine's initial data. */
export const tablesAddress = 14 * 65_536;

/** The order of tables in a program and in its parameters. */
export function byName<Table extends SqlTable>(tables: readonly Table[]): Table[] {
  return tables.toSorted((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
}

/** A table's name and columns, as its program has them. */
export function describeTable({ name, columns, nulls }: SqlTable): string {
  const pairs = columns.map((column) => [column.name, nulls ? columnCode(column) : column.type]);
  return JSON.stringify(nulls ? [name, pairs, nulls] : [name, pairs]);
}

/** @throws SqlError SQL_TOO_LARGE */
export function withTables(engine: Uint8Array, tables: readonly LinkedTable[]): Uint8Array {
  if (tables.length === 0) return engine;
  const parts = byName(tables).flatMap((table) => {
    const { rows } = table;
    const head = utf8(describeTable(table));
    return [word(head.length), head, word(rows.length), rows];
  });
  const length = parts.reduce((sum, part) => sum + part.length, 4);
  // Reserve 16 bytes for the segment header, and for the counts before it to grow.
  const room = programBytesMax - engine.length - 16;
  if (length > room) {
    const names = tables.map(({ name }) => name).join(', ');
    const reason = `the rows of ${names} take ${length} bytes, and a program has room for ${room}`;
    throw new SqlError('SQL_TOO_LARGE', `${reason}; only one table of a query may be larger`);
  }
  const segment = encodeData({ at: tablesAddress, bytes: joinBytes([word(length), ...parts]) });
  const pages = Math.max(enginePages, Math.floor((tablesAddress + length) / 65_536) + 2);
  return rewritten(engine, pages, (segments) => [...segments, segment]);
}

/** Recovers the engine and the tables; null if the program was not built by `withTables`. */
export function withoutTables(
  program: Uint8Array,
): { engine: Uint8Array; tables: LinkedTable[] } | null {
  try {
    let block: Uint8Array | undefined;
    const engine = rewritten(program, enginePages, (segments) => {
      const last = readSegment(new Reader(segments.at(-1)!));
      if (last.address !== tablesAddress) return segments;
      block = last.content;
      return segments.slice(0, -1);
    });
    const tables = block === undefined ? [] : readTables(block);
    return sameBytes(withTables(engine, tables), program) ? { engine, tables } : null;
  } catch {
    // A malformed program cannot have been built by `withTables`.
    return null;
  }
}

function readTables(block: Uint8Array): LinkedTable[] {
  const view = new DataView(block.buffer, block.byteOffset, block.length);
  let at = 4;
  const next = (): Uint8Array => {
    const start = at + 4;
    at = start + view.getUint32(at, true);
    return block.subarray(start, at);
  };
  const tables: LinkedTable[] = [];
  while (at < block.length) {
    const [name, pairs, nulls]: [unknown, unknown[][], unknown[]?] = JSON.parse(
      new TextDecoder().decode(next()),
    );
    // A value of the wrong type is changed by this coercion, so the comparison of the programs fails.
    const columns = pairs.map(([columnName, type]) =>
      nulls
        ? columnOfCode(String(columnName), String(type))
        : {
            name: String(columnName),
            type: sqlTypes.find((known) => known === type) ?? 'text',
          },
    );
    tables.push({
      name: String(name),
      columns,
      rows: next(),
      ...(nulls && { nulls: nulls.map(String) }),
    });
  }
  return tables;
}

function readSegment(reader: Reader): { address: number; content: Uint8Array } {
  reader.skip(2);
  const address = reader.u32();
  reader.skip(1);
  return { address, content: readSized(reader) };
}

/** The engine with another initial size of its memory. */
export function withPages(engine: Uint8Array, pages: number): Uint8Array {
  return rewritten(engine, pages, (segments) => segments);
}

/** Rewrites a module with a different memory size and different data segments. */
function rewritten(
  module: Uint8Array,
  pages: number,
  change: (segments: Uint8Array[]) => Uint8Array[],
): Uint8Array {
  const sections = readSections(module).flatMap(({ id, content, start, end }) => {
    if (id === sectionIds.memory) return sectionParts(id, encodeMemory(pages));
    if (id !== sectionIds.data) return [module.subarray(start, end)];
    const segments = new Reader(content).list((entry) => {
      const from = entry.at;
      readSegment(entry);
      return content.subarray(from, entry.at);
    });
    return sectionParts(id, encodeList(change(segments)));
  });
  return joinBytes([module.subarray(0, moduleMagic.length), ...sections]);
}
