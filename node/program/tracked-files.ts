/** Remembers the files that one operation writes for a shared executor, so that it can remove them. */
import type { Files } from '../base/interfaces.ts';

export function trackedFiles(shared: Files): Files & { readonly removeAll: () => Promise<void> } {
  const written: Promise<string>[] = [];
  return {
    ...shared,
    write: (bytes) => {
      const path = shared.write(bytes);
      written.push(path);
      return path;
    },
    removeAll: async () => {
      await Promise.allSettled(written.splice(0).map(async (path) => shared.remove(await path)));
    },
  };
}
