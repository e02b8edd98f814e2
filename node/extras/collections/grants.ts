/** Chooses the grants that stay valid when a charter takes the right to grant away from writers. */
import { mark } from '../../../protocol/assert.ts';
import { keyOfAuthor, type NamedEntry } from '../../../protocol/collections/entry.ts';

type Grant = Pick<NamedEntry, 'author' | 'key'>;

/** The key that an entry grants; undefined for other entries. */
export const granteeOf = ({ key }: Grant): string | undefined =>
  /^\$grant\/([0-9a-f]{64})$/.exec(key)?.[1];

export const grantees = (held: readonly Grant[]): string[] => [
  ...new Set(held.flatMap((entry) => granteeOf(entry) ?? [])),
];

export type GrantTerms = {
  readonly owner: string;
  /** The writers in the collection's definition. */
  readonly writers: readonly string[];
  readonly revoked: readonly string[];
  /** The maximum number of keys that a charter can list. */
  readonly countMax: number;
};

/**
 * Lists all granted keys if they fit in a charter. If they do not, a writer has fabricated keys. Each
 * grant is then assigned a cost, the logarithm of the number of grants by its author, and the keys with
 * the cheapest chains of grants are kept. So neither a flood of grants nor a long chain displaces the
 * keys that other writers granted.
 * @returns `listed` for the charter, and the keys that may no longer write.
 */
export function chooseGrants(
  held: readonly Grant[],
  { owner, writers, revoked, countMax }: GrantTerms,
): { readonly listed: readonly string[]; readonly voided: ReadonlySet<string> } {
  const all = grantees(held);
  if (all.length <= countMax) return { listed: all, voided: new Set() };
  mark('P46');
  const byAuthor = Map.groupBy(held, ({ author }) => keyOfAuthor(author));
  const grantedBy = (key: string): string[] => grantees(byAuthor.get(key) ?? []);
  // These keys may write without being listed.
  const roots = new Set([...writers, ...grantedBy(owner)]);
  const reached = new Set<string>();
  const listed: string[] = [];
  const byCost: (string[] | undefined)[] = [[...roots]];
  for (let cost = 0; cost < byCost.length; cost++)
    for (const key of byCost[cost] ?? []) {
      if (reached.has(key) || (listed.length === countMax && !roots.has(key))) continue;
      reached.add(key);
      if (!roots.has(key)) listed.push(key);
      if (revoked.includes(key)) continue;
      const granted = grantedBy(key);
      const next = cost + granted.length.toString(2).length;
      for (const one of granted) (byCost[next] ??= []).push(one);
    }
  return { listed, voided: new Set(all.filter((key) => !reached.has(key))) };
}
