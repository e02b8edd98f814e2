/** Four validator processes of a checkout, which builds definitions and calls them with its own tools. */
import { nativeKeys } from '../../node/base/crypto.ts';
import type { TableDefinition } from '../../node/definition/types.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { clientEntryOf, startValidators } from '../support/checkout.ts';
import { importFrom } from '../support/import-from.ts';
import { openAccounts, type WriterAccounts } from './writer-tables.ts';

export type SiteVersions = {
  readonly name: string;
  readonly root: string;
  readonly rules: number;
  readonly runtime: number;
};
export type DefinitionSite = SiteVersions & WriterAccounts & { readonly url: string };

const keys = nativeKeys(devAccountSeed(0));

export async function openDefinitionSite(
  versions: SiteVersions,
  cleanup: (() => unknown)[],
): Promise<DefinitionSite> {
  const { root, rules } = versions;
  const { urls, stop } = await startValidators(root, rules);
  cleanup.push(stop);
  return { ...versions, ...(await openAccounts({ root, urls, owner: keys })), url: urls[0]! };
}

/** Returns the owner's typed client. @param folder - Has the definition's `program.ts`. */
export async function createDefinitionTable<T extends TableDefinition>(
  { root, runtime, owner, url }: DefinitionSite,
  name: string,
  folder: string,
  definition: T,
) {
  const { buildProgram } = await importFrom(root, 'node/authoring/build.ts');
  const program = await buildProgram({
    name,
    version: '1',
    language: 'ts',
    runtime,
    cut: { kind: 'lines' },
    sources: [folder],
    entry: 'program.ts',
    isOwn: true,
    isTable: true,
  });
  const { address } = await owner.create(name, { program, separator: '/' });
  const { createClient, openTable } = await clientEntryOf(root);
  return openTable(definition, { node: createClient({ url }), trust: 'dev', table: address, keys });
}
