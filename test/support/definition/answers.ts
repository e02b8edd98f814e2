/** Reads the answers of a watcher one by one. */
import type { LiveAnswer } from '../../../node/client/typed/live.ts';

export function answersOf<Value>(watched: AsyncIterable<LiveAnswer<Value>>) {
  const iterator = watched[Symbol.asyncIterator]();
  const next = async (): Promise<LiveAnswer<Value>> => {
    const result = await iterator.next();
    if (result.done) throw new Error('the watcher has ended');
    return result.value;
  };
  return { iterator, next, value: async () => (await next()).value };
}
