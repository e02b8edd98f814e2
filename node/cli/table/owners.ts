/** The options and the status lines for the owners of a table. */
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { ownerCountMax } from '../../../protocol/table/encoding/change.ts';
import type { TableView } from '../../api-schema/table-views.ts';
import type { OwnerSettings } from '../../client/tables/admin/owners.ts';
import { controlText } from '../../verifier/tables/control-text.ts';
import { accountKey, keyForms } from '../account/keys.ts';
import { shortened } from '../connection/connect.ts';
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

export function ownerLines({ owner, control, approvals = [] }: TableView): readonly string[] {
  if (control === undefined) return [`owner    ${owner}`];
  return [
    `creator  ${owner}`,
    ...control.owners.map((key) => `owner    ${key}`),
    `control  ${controlText(control)}`,
    ...approvals.map(
      (one) =>
        `pending  ${one.kind === 'apply' ? 'edit' : one.kind} ${shortened(one.id)}, approved by ${shortened(one.owner)} until ${new Date(one.untilMs).toJSON()}`,
    ),
  ];
}
