/** The options and the status lines for the owners of a table. */
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import { ownerCountMax } from '../../../protocol/table/encoding/change.ts';
import type { TableView } from '../../api-schema/table-views.ts';
import type { OwnerSettings } from '../../client/tables/admin/owners.ts';
import { accountText } from '../../verifier/submitters.ts';
import { controlText } from '../../verifier/tables/control-text.ts';
import { accountKey, keyForms } from '../account/keys.ts';
import type { OptionValues } from '../frame/command.ts';
import { countOption } from './open.ts';

export const ownerOptions = {
  owners: {
    kind: 'texts',
    placeholder: 'KEY',
    describe: `The complete list of owners (${keyForms}). Include yourself to remain one.`,
  },
  threshold: countOption('K', 'How many owners must approve a change.', 1, ownerCountMax),
  seal: {
    kind: 'flag',
    describe: 'Let nobody edit, configure or delete the table again. This cannot be undone.',
  },
  bulk: {
    kind: 'text',
    placeholder: 'WHO',
    choices: ['owners', 'writers'],
    describe: 'Who may send bulk batches, which make all other writers wait.',
  },
} as const;
type OwnerValues = OptionValues<typeof ownerOptions>;

export function hasOwnerOptions({ owners, threshold, seal, bulk }: OwnerValues): boolean {
  return owners.length > 0 || seal || (threshold ?? bulk) !== undefined;
}

export async function ownerSettings(
  { owners, threshold, seal, bulk }: OwnerValues,
  genesis: Genesis,
): Promise<OwnerSettings> {
  const words = owners.flatMap((some) => some.split(','));
  const keys = await Promise.all(words.map((word) => accountKey(word, genesis)));
  return { owners: keys.length > 0 ? keys : undefined, threshold, seal, bulk };
}

export function ownerLines({ owner, control }: TableView, trust: Trust | null): readonly string[] {
  if (control === undefined) return [`owner    ${accountText(owner, trust)}`];
  return [
    `creator  ${accountText(owner, trust)}`,
    ...control.owners.map((key) => `owner    ${accountText(key, trust)}`),
    `control  ${controlText(control)}`,
  ];
}
