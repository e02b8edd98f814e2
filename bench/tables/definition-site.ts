/** The validator processes of a checkout, which builds definitions and calls them with its own tools. */
import { nativeKeys } from '../../node/base/crypto.ts';
import type { TableDefinition } from '../../node/definition/types.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { clientEntryOf, startValidators } from '../support/checkout.ts';
import { importFrom } from '../support/import-from.ts';
import { openAccounts, type WriterAccounts } from './writer-tables.ts';

export type SiteVersions = {
  readonly name: string;
  readonly root: string;
};
export type DefinitionSite = SiteVersions &
  WriterAccounts & { readonly url: string; readonly pid: number; readonly directory: string };

const keys = nativeKeys(devAccountSeed(0));

export async function openDefinitionSite(
  versions: SiteVersions,
  cleanup: (() => unknown)[],
  { count, preload }: { readonly count?: number; readonly preload?: URL } = {},
): Promise<DefinitionSite> {
  const { root } = versions;
  const { urls, stop, pid, directory } = await startValidators(root, count, preload);
  cleanup.push(stop);
  return {
    ...versions,
    ...(await openAccounts({ root, urls, owner: keys })),
    url: urls[0]!,
    pid,
    directory,
  };
}

/** @param folder - Has the definition's `program.ts`. */
export async function buildDefinition(
  { root }: Pick<SiteVersions, 'root'>,
  name: string,
  folder: string,
): Promise<Uint8Array> {
  const { buildProgram } = await importFrom(root, 'node/authoring/build.ts');
  return buildProgram({
    name,
    version: '1',
    language: 'ts',
    // Release 0.8 needs this field.
    runtime: 3,
    cut: { kind: 'lines' },
    sources: [folder],
    entry: 'program.ts',
    isOwn: true,
    isTable: true,
  });
}

/** Returns the owner's typed client. */
export async function createDefinitionTable<T extends TableDefinition>(
  site: DefinitionSite,
  name: string,
  folder: string,
  definition: T,
  fuel?: bigint,
) {
  const { root, owner, url } = site;
  const program = await buildDefinition(site, name, folder);
  const { address } = await owner.create(name, { program, separator: '/' });
  const { createClient, openTable } = await clientEntryOf(root);
  const node = createClient({ url });
  return openTable(definition, { node, trust: 'dev', table: address, keys, ...(fuel && { fuel }) });
}
