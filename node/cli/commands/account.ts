/** The commands under `account`: show, send. */
import { hex, unhex } from '../../../protocol/brand.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { publicKeyBytes } from '../../../protocol/params.ts';
import { type Context, defineCommand } from '../command.ts';
import { askNode, nodeOptions, shortened } from '../connect.ts';
import { usageError } from '../error.ts';
import { turnText } from '../seat-text.ts';
import { costText, orderActions } from '../transaction.ts';

export const keyFile = {
  kind: 'source',
  placeholder: 'FILE',
  describe: 'Key of your account. Default on development networks: dev0.',
} as const;

/** Forms in which a person names an account. */
export const keyForms = '64 hexadecimal digits, or dev0 to dev9 on development networks';

export const accountShow = defineCommand({
  name: 'account show',
  summary: 'Show the tokens and the seats of an account.',
  examples: [
    ['anwansi account show dev1', 'A public account of a development network.'],
    ['anwansi account show --key-file owner.key', 'Your own.'],
  ],
  arguments: {
    key: { kind: 'text', optional: true, describe: `Public key: ${keyForms}. Default: your own.` },
  },
  options: { ...nodeOptions, keyFile },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      if (values.key !== undefined && values.keyFile !== undefined)
        throw usageError('a KEY and --key-file exclude each other', 'Name one account.');
      const genesis = await client.genesis({ signal: context.signal });
      const key =
        values.key === undefined
          ? (await ownKeys(genesis, values.keyFile, context)).publicKey
          : await accountKey(values.key, genesis);
      const account = await client.account(key, { signal: context.signal });
      const { tokens, seats, owns = [] } = account;
      const lines = [`account  ${account.key}`, `tokens   ${tokens}`];
      if (seats.length > 0) lines.push(`seats    ${seats.join(', ')}`);
      for (const { key: seat, joins } of owns)
        if (joins !== null) lines.push(`joins    ${shortened(seat)}: ${turnText(joins)}`);
      context.output.result(account, lines.join('\n'));
      return undefined;
    }),
});

export const accountSend = defineCommand({
  name: 'account send',
  summary: 'Send tokens to an account, and wait until that is final.',
  examples: [
    ['anwansi account send --to dev1 --tokens 1000', 'From dev0, on a development network.'],
    [
      'anwansi account send --to 2f… --tokens 1000 --key-file owner.key',
      'From your own account. The network needs rules of version 2.',
    ],
  ],
  options: {
    ...nodeOptions,
    to: { kind: 'text', placeholder: 'KEY', describe: `Who gets them: ${keyForms}.` },
    tokens: { kind: 'text', placeholder: 'N', describe: 'How many, a whole number.' },
    keyFile,
  },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const tokens = parseTokens(values.tokens);
      if (values.to === undefined) throw usageError('missing --to', `Add --to KEY: ${keyForms}.`);
      const genesis = await client.genesis({ signal: context.signal });
      const to = await accountKey(values.to, genesis);
      const keys = await ownKeys(genesis, values.keyFile, context);
      const transfer = { kind: 'transfer', to, tokens } as const;
      const outcome = await orderActions(client, keys, [transfer], context);
      const { id, height, price } = outcome;
      const document = {
        ...{ transaction: id, height, from: hex(keys.publicKey), to: hex(to) },
        ...{ tokens: String(tokens), price: String(price) },
      };
      const place = height === null ? '' : ` in block ${height}`;
      const sent = `sent ${tokens} to ${hex(to)}${place}; ${costText(outcome)}`;
      context.output.result(document, sent);
      return undefined;
    }),
});

export async function ownKeys(genesis: Genesis, file: string | undefined, context: Context) {
  const { submitterKeys } = await import('../remote-job.ts');
  return submitterKeys(genesis, file, context);
}

/** @throws CliError USAGE, also for a key that nobody can hold: what it got would be lost */
export async function accountKey(text: string, genesis: Genesis): Promise<Uint8Array> {
  const [, index] = /^dev(\d)$/.exec(text) ?? [];
  if (index !== undefined) {
    const [{ devAccount }, { isDevGenesis }] = await Promise.all([
      import('../../../protocol/receipt/dev.ts'),
      import('../../../protocol/receipt/trust.ts'),
    ]);
    // Elsewhere everybody could take what it gets: its key is public.
    if (!isDevGenesis(genesis))
      throw usageError(`${text} is an account of development networks`, 'Give a public key.');
    return devAccount(Number(index)).publicKey;
  }
  const key = unhex(text);
  if (key?.length !== publicKeyBytes)
    throw usageError(`${text} is no public key`, `Expected ${keyForms}.`);
  const { nativeSuite } = await import('../../crypto.ts');
  if (nativeSuite.validKey(key)) return key;
  throw usageError(`${text} is the key of nobody`, 'A digit is wrong: copy it again.');
}

export function parseTokens(text: string | undefined, option = '--tokens'): bigint {
  const tokens = /^[1-9]\d{0,19}$/.test(text ?? '') ? BigInt(text!) : 0n;
  if (tokens > 0n && tokens < 2n ** 64n) return tokens;
  throw usageError(
    text === undefined ? `missing ${option}` : `${option} ${text}: no number of tokens`,
    `Give a whole number from 1 on, without separators: ${option} 1000.`,
  );
}
