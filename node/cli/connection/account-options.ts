/** The options that select a node and an account. The help loads them without the code for keys. */
import { nodeOptions } from './connect.ts';

export const keyFile = {
  kind: 'source',
  placeholder: 'FILE',
  describe: 'Key of your account. Default on development networks: dev0.',
} as const;

export const accountOptions = {
  ...nodeOptions,
  keyFile,
  account: {
    kind: 'text',
    placeholder: 'devN',
    describe: 'Act as dev0 to dev9 of a development network.',
  },
} as const;
