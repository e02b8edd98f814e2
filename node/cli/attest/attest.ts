/** The command `attest`: gets a result signed for a smart contract. */
import { defineCommand } from '../frame/command.ts';
import { attestOptions } from './options.ts';

export const attest = defineCommand({
  name: 'attest',
  summary: 'Have the validators sign a result, so that a smart contract can act on it.',
  examples: [
    [
      'anwansi attest may.receipt --abi address,uint128:18',
      'Collect the signatures for a query in may.attestation.',
    ],
    [
      'anwansi attest may.attestation --row wallet=0x12ab…',
      'Print rows with their proofs. This needs no network.',
    ],
    [
      'anwansi attest row.proof --fields cents --abi string,uint64',
      'Attest the key and one field of a table’s row.',
    ],
    ['anwansi attest --signers', 'Print the arguments for deploying Anwansi.sol.'],
    [
      'anwansi attest --signers --epoch 41',
      'Print the calls that update a contract from epoch 41.',
    ],
  ],
  arguments: {
    file: {
      kind: 'path',
      optional: true,
      describe: 'The receipt of a query, the proof of a row, or an attestation.',
    },
  },
  options: attestOptions,
  run: async (context, values) => (await import('./run.ts')).runAttest(values, context),
});
