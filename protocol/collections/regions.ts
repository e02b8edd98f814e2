/** Regions: a Merkle trie over entry names, whose digests depend only on those names. */
import { mark } from '../assert.ts';
import { hash } from '../crypto/hash.ts';
import { byName } from './entry.ts';
import {
  type RecordDraft,
  type RecordOf,
  type RecordWork,
  type RegionSummary,
  regionNamesMax,
} from './records.ts';
import type { HeldEntry } from './seal.ts';

export type Region = RecordOf<'region'>;
export type NameAndKey = { readonly name: string; readonly key: string };
/** A null key removes the name. */
export type NameChange = { readonly name: string; readonly key: string | null };

export const emptyRegion: Region = { kind: 'names', names: [] };

export function partOf(prefix: string, region: Region): RegionSummary {
  mark('P10');
  if (region.kind === 'names') {
    const names = region.names.map(({ name }) => name);
    return { prefix, count: names.length, digest: hash('region', 0, names.join('')) };
  }
  const count = region.parts.reduce((sum, part) => sum + part.count, 0);
  return { prefix, count, digest: hash('region', 1, ...region.parts.map(({ digest }) => digest)) };
}

/** The region of any prefix, even one that is deeper than a stored list. */
export function* regionAt(draft: RecordDraft, prefix: string): RecordWork<Region> {
  for (let length = prefix.length; length >= 0; length--) {
    const region = yield* draft.get('region', prefix.slice(0, length));
    if (region === null) continue;
    if (length === prefix.length) return region;
    if (region.kind === 'parts') break;
    return { kind: 'names', names: region.names.filter(({ name }) => name.startsWith(prefix)) };
  }
  return emptyRegion;
}

export function* namesIn(draft: RecordDraft, region: Region): RecordWork<readonly NameAndKey[]> {
  if (region.kind === 'names') return region.names;
  const names: NameAndKey[] = [];
  for (const below of yield* draft.all(
    'region',
    region.parts.map(({ prefix }) => prefix),
  ))
    names.push(...(yield* namesIn(draft, below!)));
  return names;
}

export function* entriesOf(
  draft: RecordDraft,
  names: readonly NameAndKey[],
): RecordWork<HeldEntry[]> {
  const wanted = new Set(names.map(({ name }) => name));
  const places = yield* draft.all('place', [...new Set(names.map(({ key }) => key))]);
  return places.flatMap((place) => place!.filter(({ name }) => wanted.has(name)));
}

/** Applies changes. Added names must be absent, and removed names must be present. */
export function* updateRegion(
  draft: RecordDraft,
  prefix: string,
  changes: readonly NameChange[],
  isNew = false,
): RecordWork<RegionSummary> {
  let region = (isNew ? null : yield* draft.get('region', prefix)) ?? emptyRegion;
  if (region.kind === 'parts') region = yield* updateParts(draft, prefix, region.parts, changes);
  else {
    const gone = new Set(changes.filter(({ key }) => key === null).map(({ name }) => name));
    const all = [...region.names, ...changes] as NameAndKey[];
    const names = gone.size === 0 ? all : all.filter(({ name }) => !gone.has(name));
    region =
      names.length > regionNamesMax
        ? yield* updateParts(draft, prefix, [], names)
        : { kind: 'names', names: names.sort(byName) };
  }
  const part = partOf(prefix, region);
  draft.set('region', prefix, part.count === 0 ? null : region);
  return part;
}

function* updateParts(
  draft: RecordDraft,
  prefix: string,
  before: readonly RegionSummary[],
  changes: readonly NameChange[],
): RecordWork<Region> {
  const byDigit: Record<number, NameChange[]> = {};
  for (const change of changes)
    (byDigit[change.name.charCodeAt(prefix.length)] ??= []).push(change);
  const byPrefix = new Map(before.map((part) => [part.prefix, part]));
  for (const group of Object.values(byDigit)) {
    const below = group[0]!.name.slice(0, prefix.length + 1);
    byPrefix.set(below, yield* updateRegion(draft, below, group, !byPrefix.has(below)));
  }
  const parts = [...byPrefix.values()]
    .filter(({ count }) => count > 0)
    .sort((a, b) => (a.prefix < b.prefix ? -1 : 1));
  const region: Region = { kind: 'parts', parts };
  if (parts.reduce((sum, { count }) => sum + count, 0) > regionNamesMax) return region;
  const names = yield* namesIn(draft, region);
  for (const part of parts) draft.set('region', part.prefix, null);
  return { kind: 'names', names };
}
