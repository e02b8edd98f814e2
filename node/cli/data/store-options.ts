/** The options that tell a data set how to reach an object store. */
import type { OptionValues } from '../frame/command.ts';

export const storeOptions = {
  to: {
    kind: 'text',
    placeholder: 's3://…',
    describe: 'Store prefix for converted items, such as table rows. Default: upload to the node.',
  },
  endpoint: {
    kind: 'text',
    placeholder: 'URL',
    describe: 'Server of s3:// names. Default: AWS_ENDPOINT_URL, else Amazon.',
  },
  credentialsFile: {
    kind: 'path',
    placeholder: 'FILE',
    describe: 'Credentials for the store. Default: the AWS_* variables, or ~/.aws.',
  },
} as const;

export type StoreValues = OptionValues<typeof storeOptions>;
