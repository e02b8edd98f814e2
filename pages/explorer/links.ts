/** The URLs of the explorer's pages. They are fragments, so they survive a reload without any route of the node. */
import { tryOrNull } from '../../protocol/errors.ts';
import type { RowSelection } from './workers/collections.ts';

/** Any text as one segment of a path. The router would decode percent signs, so they become tildes. */
export function segment(text: string): string {
  return encodeURIComponent(text.toWellFormed()).replaceAll('~', '%7E').replaceAll('%', '~');
}

export function textOf(encoded: string): string {
  return tryOrNull(() => decodeURIComponent(encoded.replaceAll('~', '%'))) ?? encoded;
}

export const links = {
  search: (text: string) => `#/search/${segment(text)}`,
  block: (height: number) => `#/blocks/${height}`,
  transaction: (id: string) => `#/transactions/${id}`,
  account: (key: string) => `#/accounts/${key}`,
  job: (id: string) => `#/jobs/${id}`,
  machine: (address: string) => `#/machines/${address}`,
  table: (address: string) => `#/tables/${address}`,
  version: (address: string, version: number) => `#/tables/${address}/versions/${version}`,
  call: (address: string, number: number, order: number, line: number) =>
    `#/tables/${address}/calls/${number}/${order}/${line}`,
  /** A group can be empty, and a hyphen stands for no index. */
  collection: (address: string, { collection, index, group, after }: RowSelection) =>
    [
      `#/tables/${address}/collections/${segment(collection)}`,
      index === undefined ? '' : `/index/${segment(index ?? '-')}`,
      group === undefined ? '' : `/group=${segment(group)}`,
      after === undefined ? '' : `/after/${segment(after)}`,
    ].join(''),
  range: (address: string, prefix: string, after?: string) =>
    `#/tables/${address}/ranges/${segment(prefix)}${after === undefined ? '' : `/after/${segment(after)}`}`,
  row: (address: string, key: string, version?: number) =>
    `#/tables/${address}${version === undefined ? '' : `/versions/${version}`}/rows/${segment(key)}`,
};
