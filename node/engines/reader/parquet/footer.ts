/** Reads the footer of a Parquet file: its row groups, and its columns with their leaves. */

import { parquetMetadata, parquetSchema, type RowGroup, type SchemaTree } from 'hyparquet';
import { SqlError } from '../../../base/sql-error.ts';
import { exportKey } from '../exported.ts';
import type { SeekableFile } from '../source.ts';
import type { LeafColumn } from './leaf.ts';
import {
  damaged,
  decoding,
  footerBytesMax,
  mebibytes,
  schemaDepthMax,
  tooLarge,
} from './limits.ts';
import { isKnownCodec, readerOf } from './pages.ts';
import { type Converter, converterOf, type Position, safeKey, typeOf } from './values.ts';

export type Field = {
  readonly name: string;
  readonly node: SchemaTree;
  readonly leaves: readonly LeafColumn[];
  /** Why the column cannot be read, or null if it can. */
  readonly problem: string | null;
};

export type Footer = {
  readonly fields: readonly Field[];
  readonly groups: readonly RowGroup[];
  readonly isExport: boolean;
};

export async function readFooter(file: SeekableFile, path: string): Promise<Footer> {
  const tail = await file.slice(Math.max(file.bytes - 8, 0), file.bytes);
  const magic = String.fromCharCode(...tail.subarray(4));
  if (magic === 'PARE')
    throw new SqlError('SQL_TABLE', `${path} is an encrypted Parquet file: decrypt it first`);
  const length = magic === 'PAR1' ? readerOf(tail).view.getUint32(0, true) : file.bytes;
  if (length > file.bytes - 12) throw damaged(path, 'the footer is missing');
  if (length > footerBytesMax)
    throw tooLarge(
      path,
      `${mebibytes(footerBytesMax)} for a Parquet footer`,
      'split the file, or write it with fewer row groups',
    );
  const bytes = await file.slice(file.bytes - 8 - length, file.bytes);
  return decoding(path, () => {
    const metadata = parquetMetadata(new Uint8Array(bytes).buffer);
    const groups = metadata.row_groups.filter((group) => group.num_rows !== 0n);
    let leafCount = 0;
    const fields = parquetSchema(metadata).children.map((node): Field => {
      const { name } = node.element;
      if (typeof name !== 'string') throw damaged(path, 'a column has no name');
      const leaves = leavesOf(node, leafCount, path);
      leafCount += leaves.length;
      return { name, node, leaves, problem: problemOf(leaves, groups) };
    });
    for (const group of groups)
      if (!(group.num_rows > 0n) || group.columns.length !== leafCount)
        throw damaged(path, 'a row group does not match the schema');
    // Some writers leave the total at 0.
    const total = groups.reduce((sum, group) => sum + group.num_rows, 0n);
    if (metadata.num_rows !== 0n && metadata.num_rows !== total)
      throw damaged(path, 'the row groups do not add up to the number of rows');
    const isExport = metadata.key_value_metadata?.some(({ key }) => key === exportKey) ?? false;
    return { fields, groups, isExport };
  });
}

/** Also adjusts the tree, so that the library assembles nested values without losing any. */
function leavesOf(root: SchemaTree, firstIndex: number, path: string): LeafColumn[] {
  const leaves: LeafColumn[] = [];
  const column = root.element.name;
  const visit = (node: SchemaTree, parents: readonly SchemaTree[]): void => {
    if (parents.length === schemaDepthMax)
      throw tooLarge(path, `${schemaDepthMax} levels of nesting`, 'flatten its columns');
    const { element, children } = node;
    const line = [...parents, node];
    const type = typeOf(element);
    if (type === 'LIST' || type === 'MAP') element.converted_type = type;
    // JSON has no nested keys, so such a map is read as its list of entries.
    if (type === 'MAP' && children[0]?.children[0]?.children.length) delete element.converted_type;
    const names = new Set<string>();
    for (const [at, child] of children.entries()) {
      while (names.has(child.element.name)) child.element.name += `_${at + 1}`;
      names.add(child.element.name);
      child.element.name = safeKey(child.element.name);
      visit(child, line);
    }
    if (children.length > 0) return;
    const index = firstIndex + leaves.length;
    // The library finds a leaf by its path, which names alone would not make unique.
    node.path = [`${index}`];
    const kinds = line.map((one) => one.element.repetition_type);
    const repetitionMax = kinds.filter((kind) => kind === 'REPEATED').length;
    const definitionMax = kinds.filter((kind) => kind !== 'REQUIRED').length;
    let position: Position = parents.length + repetitionMax === 0 ? 'column' : 'nested';
    if (parents.some((one) => typeOf(one.element) === 'VARIANT')) position = 'variant';
    const plain = converterOf(element, position);
    const isKey =
      parents.at(-2)?.element.converted_type === 'MAP' && parents.at(-1)!.children[0] === node;
    const convert: Converter = isKey ? (value) => safeKey(plain(value)) : plain;
    leaves.push({ node, column, index, definitionMax, repetitionMax, convert });
  };
  visit(root, []);
  return leaves;
}

function problemOf(leaves: readonly LeafColumn[], groups: readonly RowGroup[]): string | null {
  for (const { node, index } of leaves) {
    const type = typeOf(node.element);
    if (type === 'INTERVAL' || type === 'BSON')
      return `has the type ${type}, which is not supported: leave it out of the query, or write it as a number or a string`;
    for (const group of groups) {
      const chunk = group.columns[index]!;
      if (chunk.crypto_metadata !== undefined) return 'is encrypted: decrypt the file first';
      if (chunk.file_path) return 'is stored in other files: query those files instead';
      const { codec } = chunk.meta_data!;
      if (!isKnownCodec(codec))
        return `is compressed with ${codec ?? 'an unknown codec'}, which is not supported: write the file with Snappy or zstd`;
    }
  }
  return null;
}
