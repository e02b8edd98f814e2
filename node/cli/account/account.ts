/** The commands under `account`: new, key, name, show, send. */

import { hex } from '../../../protocol/bytes.ts';
import { publicKeyBytes } from '../../../protocol/params.ts';
import { savedBytes } from '../../base/saved-text.ts';
import { shellWord } from '../../base/text.ts';
import { makeKey } from '../../validator/operator/keys.ts';
import { keyFile } from '../connection/account-options.ts';
import { askNode, maxAge, nodeOptions, shortened } from '../connection/connect.ts';
import { bondText, turnText } from '../connection/print-seats.ts';
import { catalogued, costText, orderActions } from '../connection/transaction.ts';
import { defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { agentPrefix } from '../frame/saved-options.ts';
import { checkWritable } from '../frame/write-files.ts';
import {
  accountKey,
  keyForms,
  keysIn,
  ownKeys,
  parseTokens,
  priceLimit,
  priceLimitOf,
} from './keys.ts';
import { accountName } from './name.ts';

export const accountNew = defineCommand({
  name: 'account new',
  summary: 'Create an account key and print its public key. Works offline.',
  examples: [['anwansi account new --key-file owner.key', 'Only you can read the file.']],
  options: {
    keyFile: { kind: 'target', placeholder: 'FILE', describe: 'New file for the secret key.' },
  },
  run: async (context, values) => {
    const file = namedKeyFile(values.keyFile);
    if (file.startsWith(agentPrefix))
      throw usageError(
        'ssh-agent cannot create a key',
        'Create one with `ssh-keygen -t ed25519`, and add it with `ssh-add`.',
      );
    await checkWritable(file);
    if (!(await makeKey(file)))
      throw catalogued(
        'OUTPUT_EXISTS',
        `${file} already exists and was not changed`,
        `Name another file, or print its public key: anwansi account key --key-file ${shellWord(file)}`,
      );
    const key = hex((await keysIn(file, context)).publicKey);
    context.output.note(`created ${file}; keep it secret and back it up. Public key:`);
    context.output.result({ key, file }, key);
  },
});

export const accountPublicKey = defineCommand({
  name: 'account key',
  summary: 'Print the public key of a key file. Works offline.',
  examples: [
    ['anwansi account key --key-file owner.key', 'For `--to`, and for a genesis.'],
    [
      'anwansi account key --key-file ssh-agent:owner',
      'The key in ssh-agent with this comment. Every --key-file takes this form.',
    ],
  ],
  options: { keyFile: { ...keyFile, describe: 'Key of an account, or keys/seat.key of a node.' } },
  run: async (context, values) => {
    const key = hex((await keysIn(namedKeyFile(values.keyFile), context)).publicKey);
    context.output.result({ key }, key);
  },
});

function namedKeyFile(file: string | undefined): string {
  if (file === undefined) throw usageError('missing --key-file', 'Add --key-file FILE.');
  return file;
}

export const accountShow = defineCommand({
  name: 'account show',
  summary: 'Show the tokens, seats and bonds of an account.',
  examples: [
    ['anwansi account show dev1', 'A public account of a development network.'],
    ['anwansi account show --key-file owner.key', 'Show your own account.'],
  ],
  arguments: {
    key: { kind: 'text', optional: true, describe: `Public key: ${keyForms}. Default: your own.` },
  },
  options: { ...nodeOptions, keyFile, maxAge },
  ignoresSaved: ({ key }) => (key === undefined ? [] : ['keyFile']),
  run: (context, values) =>
    askNode(values, context, async (client) => {
      if (values.key !== undefined && values.keyFile !== undefined)
        throw usageError('a KEY and --key-file exclude each other', 'Name one account.');
      const genesis = await client.genesis({ signal: context.signal }).catch((error: unknown) => {
        if (values.keyFile !== undefined)
          context.output.note('`anwansi account key` prints the public key without a network');
        throw error;
      });
      const key =
        values.key === undefined
          ? (await ownKeys(genesis, values.keyFile, context)).publicKey
          : await accountKey(values.key, genesis);
      if (values.key !== undefined) {
        const { checkOwner } = await import('../../client/accounts/identifiers.ts');
        await checkOwner(key, { node: client, signal: context.signal });
      }
      const { currentRead } = await import('../../client/http/latest.ts');
      const { signal } = context;
      const account = await currentRead(client, client.account(key, { signal }), { signal });
      const { tokens, seats, owns, bonds } = account;
      const lines = [`account  ${account.key}`, `tokens   ${tokens}`];
      if (seats.length > 0) lines.push(`seats    ${seats.join(', ')}`);
      for (const { key: seat, joins } of owns)
        if (joins !== null) lines.push(`joins    ${shortened(seat)}: ${turnText(joins)}`);
      for (const bond of bonds) lines.push(`bond     ${bondText(bond)}`);
      if (seats.length > 0)
        context.output.note('this is a validator’s account; `seats` lists its seat numbers');
      const { lowBalanceText } = await import('../../client/accounts/low-balance.ts');
      const warning = lowBalanceText(account, genesis);
      if (warning !== null) context.output.warn(warning);
      context.output.result(account, lines.join('\n'));
    }),
});

export const accountSend = defineCommand({
  name: 'account send',
  writes: true,
  summary: 'Send tokens to an account, and wait until the transfer is final.',
  examples: [
    ['anwansi account send --to dev1 --tokens 1000', 'From dev0, on a development network.'],
    ['anwansi account send --to 2f… --tokens 1000 --key-file owner.key', 'From your own account.'],
  ],
  options: {
    ...nodeOptions,
    to: {
      kind: 'text',
      placeholder: 'KEY',
      describe: `Recipient: ${keyForms}. From rules 8, also the address of a table.`,
    },
    tokens: { kind: 'text', placeholder: 'N', describe: 'Number of tokens to send.' },
    keyFile,
    priceLimit,
  },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const tokens = parseTokens(values.tokens);
      if (values.to === undefined) throw usageError('missing --to', `Add --to KEY: ${keyForms}.`);
      const genesis = await client.genesis({ signal: context.signal });
      const keys = await ownKeys(genesis, values.keyFile, context);
      const { hasTableBalance } = await import('../../client/accounts/identifiers.ts');
      const address = savedBytes(values.to, publicKeyBytes);
      const lookup = { node: client, signal: context.signal, own: keys.publicKey };
      const isTable = address !== null && (await hasTableBalance(address, lookup));
      const to = isTable ? address : await accountKey(values.to, genesis);
      const transfer = { kind: 'transfer', to, tokens } as const;
      const outcome = await orderActions(client, keys, [transfer], context, {
        priceLimit: priceLimitOf(values),
      });
      const { id, height, price } = outcome;
      const document = {
        transaction: id,
        height,
        from: hex(keys.publicKey),
        to: hex(to),
        tokens: String(tokens),
        price: String(price),
      };
      const place = height === null ? '' : ` in block ${height}`;
      const sent = `sent ${tokens} to ${hex(to)}${place}; ${costText(outcome)}`;
      context.output.result(document, sent);
    }),
});

export const accountCommands = [
  accountNew,
  accountPublicKey,
  accountName,
  accountShow,
  accountSend,
];
