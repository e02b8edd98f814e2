/** The command `genesis new`: creates the genesis of a network from its validators' public keys. */

import { randomBytes } from 'node:crypto';
import { basename } from 'node:path';
import { hex } from '../../../protocol/bytes.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import { machinePrice } from '../../../protocol/ledger/contract-calls.ts';
import {
  contractNames,
  defaultTableBytes,
  type Genesis,
  genesisCodec,
  networkId,
} from '../../../protocol/ledger/genesis.ts';
import { allTableBytesMax } from '../../../protocol/params.ts';
import {
  defaultRules,
  featuresOf,
  isReleasedVersion,
  latestRules,
  oldestLiveRules,
} from '../../../protocol/versions.ts';
import { daysText, spaceText } from '../../api-schema/table-space-text.ts';
import { checkNewNetworkRules } from '../../base/new-network-rules.ts';
import { byteCount, instantMs, wholeNumber } from '../../base/printed-values.ts';
import { spanText } from '../../base/text.ts';
import { defaultFee } from '../../program/fuel.ts';
import { withClosedMark } from '../../validator/operator/closed-mark.ts';
import { defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { parseEpoch } from '../frame/options.ts';
import { checkAbsent, checkTarget, writeNew, writeTarget } from '../frame/write-files.ts';

const defaultEpoch = '1d';
/** The most that a genesis allows. The members of a closed network are known, so disks can be the limit. */
const closedTableBytes = 2 ** 50;
const defaultFiles = { genesis: 'genesis.cbor', trust: 'trust.json' } as const;

export const genesisNew = defineCommand({
  name: 'genesis new',
  summary: 'Create the genesis of a network from the public keys of its validators.',
  examples: [
    [
      'anwansi genesis new --validator a.json b.json c.json d.json',
      'Four validators, each with the validator.json of `anwansi node init`.',
    ],
    [
      'anwansi genesis new --validator v*.json --account carol.json=1000000',
      'Give a user tokens for jobs. Use a validator.json file or a hexadecimal public key.',
    ],
    [
      'anwansi genesis new --validator v*.json --account carol.json=100000 --epoch 1h',
      'Validators can join and leave every hour.',
    ],
    ['anwansi genesis new --validator v*.json --epoch none', 'The validators never change.'],
  ],
  options: {
    validator: {
      kind: 'sources',
      placeholder: 'FILE',
      describe: 'The validator.json files, at least four, in the order of the seats.',
    },
    account: {
      kind: 'texts',
      placeholder: 'KEY=TOKENS',
      describe: 'Accounts with initial tokens; KEY may be a validator.json file.',
    },
    contracts: {
      kind: 'text',
      placeholder: 'NAME',
      describe: 'Contract that defines what jobs cost and validators earn.',
      choices: contractNames,
      default: 'fees',
    },
    rules: {
      kind: 'integer',
      placeholder: 'N',
      describe: `Protocol version, ${oldestLiveRules} or later (default: ${defaultRules}).`,
      min: 1,
      max: latestRules(),
    },
    leastFee: {
      kind: 'text',
      placeholder: 'TOKENS',
      describe: `Minimum price of a million units of fuel, which rises with the load (default: ${defaultFee}; free with --contracts none).`,
    },
    epoch: {
      kind: 'text',
      placeholder: 'TIME',
      describe: `Time after which validators can join and leave; \`none\` if they never do (default: ${defaultEpoch}; with --contracts none, none).`,
    },
    leastBond: {
      kind: 'text',
      placeholder: 'TOKENS',
      describe:
        'Minimum tokens that a new validator must stake (default: high enough that all tokens together buy less than a third of the seats).',
    },
    open: {
      kind: 'flag',
      describe: 'Let anyone who reaches a node connect, and read all inputs, results and tables.',
    },
    closed: {
      kind: 'flag',
      describe:
        'The default: let only validators and their guests connect, and delete the data of jobs after a day. Implies --admit.',
    },
    admit: {
      kind: 'flag',
      describe: 'Require a quorum of validators to approve each new validator.',
    },
    tableBytes: {
      kind: 'integer',
      placeholder: 'BYTES',
      parse: byteCount,
      describe: `Limit on the total size of all tables; 0 allows no rows (default: ${spaceText(closedTableBytes)}; with --open, ${spaceText(defaultTableBytes)}).`,
      min: 0,
      max: allTableBytesMax,
    },
    parameters: {
      kind: 'source',
      placeholder: 'FILE',
      describe: 'TOML file that overrides network parameters, such as heartbeatMs = 2500.',
    },
    begin: {
      kind: 'text',
      placeholder: 'TIME',
      describe: 'Start time of the network, such as 2031-05-01T12:00:00Z (default: now).',
    },
    out: {
      kind: 'target',
      placeholder: 'FILE',
      describe: `Output file for the genesis (default: ${defaultFiles.genesis}).`,
    },
    trust: {
      kind: 'target',
      placeholder: 'FILE',
      describe: `Output file for the trust file of auditors (default: ${defaultFiles.trust}).`,
    },
    force: { kind: 'flag', describe: 'Overwrite existing files; their network becomes unusable.' },
  },
  run: async ({ output, resolvePath }, values) => {
    if (values.validator.length === 0)
      throw usageError('no validator', 'Name their files: --validator a.json b.json c.json d.json');
    if (values.open && values.closed)
      throw usageError('--open contradicts --closed', 'Give only one of them.');
    const isClosed = !values.open;
    const { readValidator, trustOf, defaultPolicy } = await import(
      '../../validator/operator/genesis.ts'
    );
    const { makeGenesis, readParameters, safeBond } = await import(
      '../../validator/operator/new-genesis.ts'
    );
    const isFree =
      values.contracts === 'none' && values.account.every((one) => /=[0,]+$/.test(one));
    const rules = values.rules ?? defaultRules;
    if (!isReleasedVersion(rules))
      throw usageError(
        `rules ${rules} are not released, so only a development network can have them`,
        `Leave out --rules, or run \`anwansi dev --rules ${rules}\`.`,
      );
    checkNewNetworkRules(rules);
    if (isFree) checkFreeNetwork(rules, values);
    const leastFee =
      values.leastFee === undefined ? undefined : readTokens('--least-fee', values.leastFee);
    const epochs = readEpochs(values);
    const admits = values.admit || (isClosed && 'epochMs' in epochs);
    if (admits && !('epochMs' in epochs))
      throw usageError(
        '--admit needs validators that can change',
        'Leave it out, or leave out --epoch none and --contracts none.',
      );
    const tableBytes = values.tableBytes ?? (isClosed && !isFree ? closedTableBytes : undefined);
    const out = values.out ?? resolvePath(defaultFiles.genesis);
    const trust = values.trust ?? resolvePath(defaultFiles.trust);
    if (out === trust)
      throw usageError(`--out and --trust are the same file, ${out}`, 'Use two different files.');
    for (const file of [out, trust]) await checkTarget(file);
    // Accepts a validator.json file in place of a 64-digit key.
    const keyedAccount = async (account: string): Promise<string> => {
      const [, file, tokens] = /^(.+)=([\d,]+)$/.exec(account) ?? [];
      if (file === undefined || !/\.json$/i.test(file)) return account;
      const { seat } = await readValidator(resolvePath(file));
      return `${hex(seat.publicKey)}=${tokens}`;
    };
    const seats: { name: string; seat: Awaited<ReturnType<typeof readValidator>>['seat'] }[] = [];
    for (const file of values.validator)
      seats.push({ name: basename(file), seat: (await readValidator(file)).seat });
    const genesis = makeGenesis({
      seats,
      accounts: await Promise.all(values.account.map(keyedAccount)),
      contracts: values.contracts,
      parameters: await readParameters(values.parameters ?? null, rules, seats.length),
      version: rules,
      ...(leastFee === undefined ? {} : { leastFee }),
      ...epochs,
      admits,
      ...(tableBytes === undefined ? {} : { tableBytes }),
      nonce: new Uint8Array(randomBytes(32)),
      timeMs: readTime(values.begin),
    });
    const isFunded = genesis.accounts.some(({ tokens }) => tokens > 0n);
    // Check both files before writing either.
    if (!values.force) for (const file of [out, trust]) await checkAbsent(file);
    const write = values.force ? writeTarget : writeNew;
    await write(out, withClosedMark(genesisCodec.encode(genesis), isClosed ? 'genesis' : null));
    await write(trust, new TextEncoder().encode(trustOf(genesis)));
    const network = hex(networkId(genesis));
    output.note(`made ${out}`);
    output.note(`made ${trust}: ${policyText(defaultPolicy)}`);
    if (values.contracts === 'fees' && !isFunded)
      output.note('no account has tokens to pay for jobs: name one with --account KEY=TOKENS');
    output.note(
      isClosed
        ? 'only validators and their guests can connect, and each of them can read all data'
        : 'anyone who can connect to a node can read all inputs, results and tables',
    );
    if (isFree) output.note('anyone can submit jobs for free');
    if (admits) for (const note of admissionNotes(genesis)) output.note(note);
    else if ('epochMs' in epochs)
      output.note(
        `any account that stakes ${genesis.leastBond} tokens can add a validator; --least-bond sets that price, --epoch none forbids it`,
      );
    if (values.contracts === 'fees')
      for (const note of await supplyNotes(genesis)) output.note(note);
    if (!isFree) output.note(tableSpaceNote(genesis));
    const safe = safeBond(genesis.accounts, seats.length);
    if ('epochMs' in epochs && !admits && isFunded && genesis.leastBond! < safe)
      output.warn(
        `the tokens of this genesis can buy more seats than may be faulty, and so take over the network; --least-bond ${safe} prevents that`,
      );
    output.result(
      { network, genesis: out, trust, seats: seats.length, contracts: genesis.contracts, rules },
      [
        `network ${network}`,
        '',
        'Give the genesis to every validator, and compare the network id with each:',
        `  anwansi node start --genesis ${basename(out)} --peer ADDR`,
      ].join('\n'),
    );
  },
});

type TokenValues = {
  readonly leastFee: string | undefined;
  readonly tableBytes: number | undefined;
};

/** Refuses what a network without any tokens cannot have. @throws CliError USAGE */
function checkFreeNetwork(rules: number, { leastFee, tableBytes }: TokenValues): void {
  const hint = 'List each submitter with --account KEY=1';
  if (!featuresOf(rules).freeNetworks)
    throw usageError(
      `nobody could submit jobs: with rules ${rules} and --contracts none, only accounts with tokens can`,
      `${hint}, or leave out --rules.`,
    );
  if (leastFee === undefined && tableBytes === undefined) return;
  const option = leastFee === undefined ? '--table-bytes' : '--least-fee';
  throw usageError(
    `${option} is not possible in a free network, which has neither fees nor tables`,
    `${hint}, or leave out ${option}.`,
  );
}

/** A supply counts as short if it lasts less than ten years at this rate. */
const busyTransfersPerSecond = 1_000n;
const ampleSeconds = 10n * 365n * 86_400n;

async function supplyNotes(genesis: Genesis): Promise<readonly string[]> {
  const { transfersPaidBy } = await import('../../client/accounts/low-balance.ts');
  const seats = new Set(genesis.seats.map(({ publicKey }) => hex(publicKey)));
  const funded = genesis.accounts.filter(({ tokens }) => tokens > 0n);
  // Validators need only a few tokens, unless their accounts are the only ones.
  const payers = funded.filter(({ key }) => !seats.has(hex(key)));
  const amounts = (payers.length > 0 ? payers : funded).map(({ tokens }) => tokens);
  const least = amounts.reduce((min, tokens) => (tokens < min ? tokens : min), amounts[0] ?? 0n);
  const transfers = transfersPaidBy(least, genesis)!;
  const seconds = transfers / busyTransfersPerSecond;
  const time =
    seconds < 2n * 86_400n ? spanText(1_000 * Number(seconds)) : `${seconds / 86_400n} days`;
  return [
    least > 0n &&
      seconds < ampleSeconds &&
      `an account with ${least} tokens can pay for about ${transfers.toLocaleString('en')} single transfers in a table, which is ${time} at a thousand a second; more tokens need a vote of the owners, so give each firm as many as ${ampleTokens(genesis)}`,
    genesis.leastFee === 0n &&
      '--least-fee 0 makes only jobs free: transactions, tables and machines cost the same as with --least-fee 1',
  ].flatMap((note) => note || []);
}

const ampleTokens = (genesis: Genesis): bigint => 10n ** 14n * machinePrice({ genesis });

/** What a transfer with one leg adds to a table of the example `ledger2`. */
const transferBytes = 272;

function tableSpaceNote(genesis: Genesis): string {
  const { tableBytes = defaultTableBytes } = genesis;
  const days = tableBytes / transferBytes / (100 * 86_400);
  return `all tables together can hold ${spaceText(tableBytes)}, which a ledger fills in ${daysText(days)} at 100 transfers a second; --table-bytes sets this limit, and \`anwansi node vote\` raises it`;
}

function admissionNotes({ seats, accounts, leastBond }: Genesis): readonly string[] {
  const funded = new Set(accounts.filter(({ tokens }) => tokens > 0n).map(({ key }) => hex(key)));
  const poor =
    '`node admit` costs a validator a few tokens, and some have none: fund those validators with `account send` before the first admission';
  return [
    `a newcomer can join once ${quorum(seats.length)} seats have admitted it, and stakes ${leastBond} tokens; --least-bond sets that`,
    ...(seats.every(({ publicKey }) => funded.has(hex(publicKey))) ? [] : [poor]),
  ];
}

/** @throws CliError for an invalid time */
function readTime(text: string | undefined): number {
  if (text === undefined) return Date.now();
  const timeMs = instantMs(text);
  if (timeMs === null || timeMs < 0)
    throw usageError(
      `${text} is not a valid time`,
      'Write it like 2031-05-01T12:00:00Z, with a time zone.',
    );
  return timeMs;
}

function policyText({ loss, adversary }: { loss: string; adversary: string }): string {
  return `it limits the chance of a wrong result to ${loss} if ${adversary} of the validators collude; you can make these limits stricter`;
}

type EpochValues = {
  readonly epoch: string | undefined;
  readonly leastBond: string | undefined;
  readonly contracts: string;
};

/** Parses the epoch settings; empty if the seats never change. @throws CliError USAGE */
function readEpochs({ epoch, leastBond, contracts }: EpochValues) {
  if (epoch === 'none' || (epoch === undefined && contracts === 'none')) {
    if (leastBond === undefined) return {};
    throw usageError(
      '--least-bond needs validators that can change',
      'Leave it out, or leave out --epoch none and --contracts none.',
    );
  }
  if (contracts === 'none')
    throw usageError(
      '--epoch needs tokens that validators can stake',
      'Leave out --contracts none, or --epoch.',
    );
  return {
    epochMs: parseEpoch(epoch ?? defaultEpoch),
    ...(leastBond === undefined ? {} : { leastBond: readTokens('--least-bond', leastBond) }),
  };
}

function readTokens(option: string, text: string): bigint {
  const tokens = wholeNumber(text);
  if (tokens !== null && tokens < 10n ** 15n) return tokens;
  throw usageError(
    `${option} ${text}: expected a whole number of tokens of at most 15 digits`,
    `Write it like ${option} 10.`,
  );
}
