/** The `watch` functions of a typed client. Each repeats the ordinary read that it belongs to. */
import { taking } from '../../definition/checks.ts';
import type {
  AnyListOptions,
  CollectionDeclaration,
  DataDeclaration,
} from '../../definition/types.ts';
import { checkedValue } from '../../verifier/tables/batch.ts';
import { collectionOf, counterOf } from './collections.ts';
import type { LiveOptions, WatchRead } from './live.ts';
import { askProgram } from './reads.ts';

export function queryWatchers(live: WatchRead, key: string, rows: DataDeclaration['rows']): object {
  const watch = (query: unknown, options?: LiveOptions) => {
    // A copy, because the caller may change its object before the next run.
    const message = JSON.parse(checkedValue({ query }, key, null));
    return live(async (at) => (await askProgram(at, { key, message }, {}, rows)).value, options);
  };
  return { watch: taking(2, 'watch', watch) };
}

export function counterWatchers(live: WatchRead, name: string): object {
  const watch = (id: string, options?: LiveOptions) =>
    live(async (at) => (await counterOf(at, name).get(id)).value, options);
  return { watch: taking(2, 'watch', watch) };
}

export function collectionWatchers(
  live: WatchRead,
  name: string,
  declared: CollectionDeclaration,
): object {
  const watch = (id: string, options?: LiveOptions) =>
    live(async (at) => (await collectionOf(at, name, declared).get(id)).value, options);
  const watchList = (
    index: string,
    { maxAgeMs, signal, ...bounds }: AnyListOptions & LiveOptions = {},
  ) =>
    live(
      async (at) => {
        const { rows, next } = await collectionOf(at, name, declared).list(index, bounds);
        return { rows, next };
      },
      { maxAgeMs, signal },
    );
  return { watch: taking(2, 'watch', watch), watchList: taking(2, 'watchList', watchList) };
}
