/** The command `account name`: gives an account a name in a trust file. */
import {
  isValidatorName,
  validatorNameLengthMax,
} from '../../../protocol/account/validator-name.ts';
import { hex } from '../../../protocol/bytes.ts';
import { plainText, quotedName } from '../../base/text.ts';
import { reviewNames } from '../../verifier/name-review.ts';
import { readNamedTrust, saveNames, trustFileOption } from '../connection/trust-names.ts';
import { defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { accountKey, keyForms } from './keys.ts';

export const accountName = defineCommand({
  name: 'account name',
  summary: 'Name an account in your trust file, for reports and logs. Works offline.',
  examples: [
    [
      'anwansi account name dev1 "Acme Bank" --trust trust.json',
      'Confirm the key with its holder first.',
    ],
  ],
  arguments: {
    key: { kind: 'text', describe: `The account's public key (${keyForms}).` },
    name: { kind: 'text', describe: 'Your name for the account. It replaces an earlier one.' },
  },
  options: { trust: trustFileOption },
  run: async (context, values) => {
    const { name } = values;
    const trust = await readNamedTrust(values.trust, context);
    const key = hex(await accountKey(values.key, trust));
    if (!isValidatorName(name))
      throw usageError(
        `${quotedName(plainText(name, 80))} is not a valid name`,
        `Use up to ${validatorNameLengthMax} letters, digits, single spaces and .,&'()+/-, and begin with a letter or a digit.`,
      );
    const url = trust.names?.find((one) => one.key === key)?.url ?? '';
    const { reason } = reviewNames([{ key, name, url }], trust.names ?? [])[0]!;
    await saveNames(values.trust!, trust, [{ key, name, url }], context);
    if (reason !== null) context.output.warn(`accepted ${quotedName(name)}, although ${reason}`);
    context.output.result({ key, name }, `${quotedName(name)}, ${key}`, true);
  },
});
