/** Lists what an expelled firm may still hold: API tokens, guests, and rights to tables. */
import { operatorPaths } from '../../base/paths.ts';
import { plainText } from '../../base/text.ts';
import type { Client } from '../../client/http/http.ts';
import { listTokens } from '../../validator/api/named-tokens.ts';
import { requiredTokenFile, settingsOf } from '../../validator/operator/local-settings.ts';
import { everyPage, latestList, shortened } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';

export type Leftovers = {
  /** Null if the command does not run on the node's computer. */
  readonly tokens: readonly string[] | null;
  /** The file with the node's own token. */
  readonly tokenFile: string | null;
  readonly guests: readonly string[];
  readonly tables: readonly {
    readonly address: string;
    readonly name: string;
    readonly owners: readonly string[];
    /** Null if anybody may write. */
    readonly writers: readonly string[] | null;
    /** Whether the key of the seat or of its owner is among them. */
    readonly hasKnownKey: boolean;
  }[];
};

/** The text has only the first tables. The JSON document has all. */
const shownTableCountMax = 20;

/**
 * @param keys - The known keys of the firm.
 * @param directory - The node's data directory: null for the default, undefined if it is elsewhere.
 */
export async function leftoversOf(
  client: Client,
  keys: readonly string[],
  directory: string | null | undefined,
  { signal, environment }: Context,
): Promise<Leftovers> {
  const { tableEndpoints } = await import('../../client/tables/endpoints.ts');
  const isLocal = directory !== undefined;
  const named = isLocal ? await listTokens((await operatorPaths(directory)).tokens) : null;
  const settings = isLocal ? await settingsOf(directory, environment).catch(() => null) : null;
  const guests = new Set(settings?.network.guests);
  for await (const { id, role } of everyPage((page) => client.peers({ ...page, signal })))
    if (role === 'guest') guests.add(id);
  const ask = tableEndpoints(client, { signal });
  const { data } = await latestList((page) => ask.tables({ ...page, limit: 100 }));
  const tables = data.map(({ address, name, owner, control, writers }) => {
    const owners = control?.owners ?? [owner];
    const hasKnownKey = [...owners, ...(writers ?? [])].some((key) => keys.includes(key));
    return { address, name, owners, writers, hasKnownKey };
  });
  return {
    tokens: named?.map(({ name }) => name) ?? null,
    tokenFile: isLocal && settings ? await requiredTokenFile(directory, environment) : null,
    guests: [...guests],
    tables: tables.toSorted((a, b) => Number(b.hasKnownKey) - Number(a.hasKnownKey)),
  };
}

export function leftoverLines({ tokens, tokenFile, guests, tables }: Leftovers): readonly string[] {
  const listed = (words: readonly string[]): string => words.join(', ') || 'none';
  const more = tables.length - shownTableCountMax;
  return [
    '',
    'The firm may still hold these. Each partner must check the tokens and guests of its own node.',
    tokens === null
      ? 'API tokens  run `anwansi node token` on the node’s computer'
      : `API tokens  ${listed(tokens)}; revoke with \`anwansi node token NAME --revoke\``,
    ...(tokenFile === null
      ? []
      : [
          `own token   if you shared it, write a new one into ${tokenFile}, or replace its systemd credential and restart`,
        ]),
    `guests      ${listed(guests)}${guests.length > 0 ? '; `anwansi node doctor` shows who must remove each from network.guests' : ''}`,
    `tables      ${tables.length === 0 ? 'none' : 'change owners and writers with `anwansi table configure`; `anwansi table status` shows the full keys'}`,
    ...tables
      .slice(0, shownTableCountMax)
      .map(
        ({ address, name, owners, writers, hasKnownKey }) =>
          `  ${plainText(name, 64)} (${shortened(address)}): owners ${listed(owners.map(shortened))}; writers ${writers === null ? 'anybody' : listed(writers.map(shortened))}${hasKnownKey ? '; HAS A KEY OF THIS FIRM' : ''}`,
      ),
    ...(more > 0 ? [`  and ${more} more, which --json lists`] : []),
    'The network does not know who holds a token, a guest or an account. A firm usually has other keys for tables than for its seat, so check each key.',
  ];
}
