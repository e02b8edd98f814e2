/** The `watch` functions of a typed client. Each repeats the ordinary read that it belongs to. */
import { demand, taking } from '../../definition/checks.ts';
import type { DataDeclaration, RowId } from '../../definition/types.ts';
import { checkedValue } from '../../verifier/tables/batch.ts';
import type { TableAccess } from './access.ts';
import { collectionOf, counterOf, type ListOptions, listOptions } from './collections.ts';
import type { LiveOptions, WatchRead } from './live.ts';
import { askProgram } from './reads.ts';

type WatchedList = ListOptions & LiveOptions;

export function queryWatchers(
  live: WatchRead,
  key: string,
  rows: DataDeclaration['rows'],
  stored: (input: unknown) => unknown,
): object {
  const watch = (query: unknown, options?: LiveOptions) => {
    // A copy, because the caller may change its object before the next run.
    const message = JSON.parse(checkedValue({ query: stored(query) }, key, null));
    const read = async (access: TableAccess) =>
      (await askProgram(access, { key, message }, {}, rows)).value;
    return live(read, options, { seesTime: true });
  };
  return { watch: taking(2, 'watch', watch) };
}

export function counterWatchers(live: WatchRead, name: string): object {
  const watch = (id: string, options?: LiveOptions) =>
    live(async (access) => (await counterOf(access, name).get(id)).value, options);
  return { watch: taking(2, 'watch', watch) };
}

export function collectionWatchers(live: WatchRead, name: string, data: DataDeclaration): object {
  const watch = (given: RowId, options?: LiveOptions) => {
    const id = structuredClone(given);
    return live(async (access) => (await collectionOf(access, name, data).get(id)).value, options);
  };
  const watchList = (by: string | WatchedList, options?: WatchedList) => {
    const isIndex = typeof by === 'string';
    const { maxAgeMs, signal, ...given } = listOptions(by, options);
    demand(given.at === undefined, 'a watcher follows the latest version, so it takes no "at"');
    const bounds = structuredClone(given);
    const read = async (access: TableAccess) => {
      const { list } = collectionOf(access, name, data);
      const { rows, next } = await (isIndex ? list(by, bounds) : list(bounds));
      return { rows, next };
    };
    return live(read, { maxAgeMs, signal });
  };
  return { watch: taking(2, 'watch', watch), watchList: taking(2, 'watchList', watchList) };
}
