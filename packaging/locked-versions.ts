/** Compares the packages that an installation would load with those that the lock file lists. */
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';

type VersionRanges = Readonly<Record<string, string>>;

export type LockedPackage = {
  readonly version?: string;
  readonly dev?: boolean;
  /** Set for a package that `npm pack` copies into the project's package. */
  readonly inBundle?: boolean;
  /** Set for a package that npm installs only on some operating systems. */
  readonly os?: readonly string[];
  readonly dependencies?: VersionRanges;
  readonly optionalDependencies?: VersionRanges;
  readonly peerDependencies?: VersionRanges;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>;
};

/** The `packages` of package-lock.json, by their paths. The project itself has the empty path. */
export type LockedPackages = Readonly<Record<string, LockedPackage>>;

/** The names of the packages that npm installs for a package. */
export function requiredNames(one: LockedPackage): string[] {
  const peers = Object.keys(one.peerDependencies ?? {}).filter(
    (name) => !one.peerDependenciesMeta?.[name]?.optional,
  );
  return [...Object.keys({ ...one.dependencies, ...one.optionalDependencies }), ...peers];
}

/** Finds a package as Node does: in the nearest node_modules that has it. */
function nearest(
  folder: string,
  name: string,
  exists: (path: string) => boolean,
): string | undefined {
  const path = join(folder, 'node_modules', name);
  if (exists(path)) return path;
  return dirname(folder) === folder ? undefined : nearest(dirname(folder), name, exists);
}

/**
 * Follows every dependency in the lock file and on disk, and returns a line for each difference.
 * @param folder - A clone, or the folder of an installed package.
 */
export function differencesFromLock(packages: LockedPackages, folder: string): string[] {
  // The lock file's paths have forward slashes on every system.
  const entryAt = (path: string): LockedPackage | undefined => packages[path.replaceAll('\\', '/')];
  const differences = new Set<string>();
  const visited = new Set<string>();
  const visit = (lockedParent: string, installedParent: string): void => {
    const pair = `${lockedParent}\n${installedParent}`;
    if (visited.has(pair)) return;
    visited.add(pair);
    for (const name of requiredNames(entryAt(lockedParent)!)) {
      const locked = nearest(lockedParent, name, (path) => entryAt(path) !== undefined);
      if (locked === undefined) {
        differences.add(`${name} is not in the lock file`);
        continue;
      }
      const { version, os } = entryAt(locked)!;
      const installed = nearest(installedParent, name, (path) =>
        existsSync(join(path, 'package.json')),
      );
      if (installed === undefined) {
        if (os === undefined) differences.add(`${name} is missing, but ${version} is locked`);
        continue;
      }
      const found = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8')).version;
      if (found === version) visit(locked, realpathSync(installed));
      else differences.add(`${name} is ${found}, but ${version} is locked`);
    }
  };
  visit('', realpathSync(folder));
  return [...differences];
}
