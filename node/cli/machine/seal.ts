/** The command `machine seal`. */

import { priceLimit } from '../account/keys.ts';
import { accountOptions } from '../connection/account-options.ts';
import { defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { namesAgentKey } from '../frame/saved-options.ts';
import { acting, parseValue } from './machine.ts';

export const machineSeal = defineCommand({
  name: 'machine seal',
  writes: true,
  summary: 'Create a capability to your endpoint, with a context that only your adapter can read.',
  examples: [
    [
      `anwansi machine seal disk '{"method":"read","name":"a.txt"}' --as report`,
      'The holder of report can read that file without learning its name.',
    ],
  ],
  arguments: {
    endpoint: { kind: 'text', describe: 'The name under which you listen.' },
    context: { kind: 'text', describe: 'A JSON object: the method and fields that it fixes.' },
  },
  options: {
    ...accountOptions,
    priceLimit,
    as: { kind: 'text', placeholder: 'NAME', describe: 'Your name for the new capability.' },
  },
  run: (context, values) =>
    acting(context, values, async ({ account }) => {
      if (namesAgentKey('keyFile', values.keyFile))
        throw usageError(
          'a context is sealed with a secret from the account’s seed, and ssh-agent has no seed',
          'Use an account that has a key file, from `anwansi account new`.',
        );
      const sealed = parseValue(values.context);
      if (values.as === undefined) throw usageError('missing --as', 'Add --as NAME.');
      if (typeof sealed !== 'object' || sealed === null || Array.isArray(sealed))
        throw usageError('the context is not an object', `Write it like '{"name":"a.txt"}'.`);
      await account.seal(values.endpoint, sealed, values.as);
      return [{ name: values.as }, `you hold ${values.as}`];
    }),
});
