/** Matches collection paths to disk paths when a name has several Unicode spellings. */

/**
 * Returns a function that spells the folders in a path as they are spelled in `files` or an earlier
 * call.
 */
export function folderSpelling(files: Iterable<string>): (path: string) => string {
  const exact = new Set<string>();
  const composed = new Map<string, string>();
  const note = (folder: string): void => {
    exact.add(folder);
    if (!composed.has(folder.normalize())) composed.set(folder.normalize(), folder);
  };
  for (const path of files)
    for (const { index } of path.matchAll(/\//g)) note(path.slice(0, index));
  return (path) =>
    path.split('/').reduce((above, name) => {
      const folder = exact.has(above) ? above : (composed.get(above.normalize()) ?? above);
      note(folder);
      return `${folder}/${name}`;
    });
}

export type PathPairs = {
  /** Maps each collection path to its path on disk. The file need not exist. */
  readonly places: Map<string, string>;
  /** Paths that look the same as another file's path. They are skipped. */
  readonly clashes: string[];
  /** The disk path for a path that is new in the collection. */
  readonly placeOf: (path: string) => string;
};

/** Pairs the paths. Each name keeps its existing spelling, both on disk and in the collection. */
export function pairPaths(
  synced: ReadonlySet<string>,
  stored: ReadonlySet<string>,
  found: ReadonlySet<string>,
): PathPairs {
  const placeOf = folderSpelling(found);
  const nameOf = folderSpelling(stored);
  const places = new Map<string, string>();
  const clashes: string[] = [];
  const all = new Set([...synced, ...stored, ...found]);
  for (const spellings of Map.groupBy(all, (path) => path.normalize()).values()) {
    const free = new Set(spellings.filter((path) => found.has(path) && !synced.has(path)));
    const take = (path: string): string | undefined => {
      const [place] = free.has(path) ? [path] : free;
      free.delete(place ?? '');
      return place;
    };
    let isTaken = false;
    // Files that were already synchronized under different spellings stay separate.
    for (const path of spellings.filter((one) => synced.has(one))) {
      const place = found.has(path) ? path : take(path);
      places.set(path, place ?? placeOf(path));
      isTaken ||= place !== undefined && stored.has(path);
    }
    const arrived = spellings.filter((path) => stored.has(path) && !synced.has(path));
    for (const path of [...arrived].sort((a, b) => Number(free.has(b)) - Number(free.has(a)))) {
      const place = take(path) ?? (isTaken ? undefined : placeOf(path));
      if (place === undefined) clashes.push(path);
      else places.set(path, place);
      isTaken = true;
    }
    for (const place of free) {
      if (isTaken || places.has(nameOf(place))) clashes.push(place);
      else places.set(nameOf(place), place);
      isTaken = true;
    }
  }
  return { places, clashes, placeOf };
}
