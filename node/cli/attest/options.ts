/** The options of the command `attest`. */
import { accountOptions } from '../connection/account-options.ts';
import { trustFileOption } from '../connection/connect.ts';
import { otherRowsOption } from '../frame/proof-file.ts';

export const attestOptions = {
  abi: {
    kind: 'text',
    placeholder: 'TYPES',
    describe: 'A Solidity type for each column. uint128:18 multiplies a decimal by 10^18.',
  },
  fields: {
    kind: 'text',
    placeholder: 'NAMES',
    describe: 'For the row of a table, the fields that follow its key.',
  },
  adversary: {
    kind: 'text',
    placeholder: 'SHARE',
    describe: 'Share of colluding validators to tolerate. Default: that of the job or table.',
  },
  allowOtherRows: otherRowsOption,
  input: {
    kind: 'inputs',
    placeholder: 'PATH',
    describe: 'Your copies of the tables, if the network has deleted them. They are not uploaded.',
  },
  data: { kind: 'repeated', placeholder: 'NAME', describe: 'The same for a data set.' },
  row: {
    kind: 'text',
    placeholder: 'COLUMN=VALUE',
    describe: 'Print the matching rows of an attestation, with their proofs.',
  },
  signers: {
    kind: 'flag',
    describe: 'Print the validators’ addresses, for deploying or updating a contract.',
  },
  epoch: {
    kind: 'integer',
    placeholder: 'N',
    min: 0,
    max: 2 ** 48,
    describe: 'What epoch() of your contract returns. Default: the latest.',
  },
  trust: trustFileOption(
    'Trust file for the file and the node. Default: accept the network that they name.',
  ),
  ...accountOptions,
} as const;
