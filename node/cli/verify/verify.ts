/** The command `verify`: verifies a receipt or a proof offline. */

import {
  confirmTrust,
  renewTrust,
  type SignedHistory,
} from '../../../protocol/receipt/trust/renewal.ts';
import { type Checkpoint, formatTrust } from '../../../protocol/receipt/trust/trust.ts';
import { writeWhole } from '../../base/files.ts';
import type { GivenFile } from '../../engines/sql/match-files.ts';
import { findFiles } from '../../program/find-files.ts';
import type { FileContent, InputSource, ProgramSource } from '../../verifier/request.ts';
import type { VerifyReport } from '../../verifier/verify.ts';
import { nodeOptions, trustFileOption } from '../connection/connect.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';

export const verify = defineCommand({
  name: 'verify',
  summary: 'Verify a receipt or a proof offline.',
  examples: [
    [
      'anwansi verify primes-1a2b3c4d.receipt --trust dev',
      'Verify a receipt from a development network.',
    ],
    ['anwansi verify job.receipt --trust trust.json', 'Verify it against your own trust file.'],
    [
      'anwansi verify job.receipt --trust trust.json --input sales.csv --program ./totals',
      'Also check that the job ran your program on your input.',
    ],
    [
      'anwansi verify words.receipt --trust dev --reexecute 3 --input book.txt',
      'Also rerun three random parts of the job on this computer.',
    ],
    [
      'anwansi verify words.receipt --trust dev --out words.txt',
      'Write the verified result to a file.',
    ],
    ['anwansi verify html.receipt --trust dev --output html/', 'Check the files that a job wrote.'],
    ['anwansi verify account.proof --trust trust.json', 'Verify a state entry.'],
    ['anwansi verify row.proof --trust dev --explain', 'Also show the Merkle path.'],
    [
      'anwansi verify job.receipt --trust trust.json --renew',
      'Also update the trust file with changes of validators.',
    ],
  ],
  arguments: {
    receipt: {
      kind: 'source',
      describe: 'The receipt of a job, or a proof saved with --proof.',
    },
  },
  options: {
    trust: trustFileOption(
      'Trust file that identifies the network, or `dev` for any development network.',
    ),
    explain: {
      kind: 'flag',
      describe:
        'Show each hash from the proved data up to the signatures, and the link that fails.',
    },
    renew: {
      kind: 'flag',
      describe: 'Update the trust file with the changes of validators that the file proves.',
    },
    confirm: {
      kind: 'flag',
      describe:
        'With --renew, confirm an earlier update. Use a file from a second, independent source.',
    },
    reexecute: {
      kind: 'integer',
      placeholder: 'K',
      describe:
        'Rerun this many random parts of the job on this computer, or all stages of a staged query.',
      min: 1,
      max: 65_536,
    },
    input: {
      kind: 'inputs',
      placeholder: 'PATH',
      describe: 'Check that the job ran on these files.',
    },
    key: {
      kind: 'text',
      placeholder: 'COLUMN',
      describe: 'If --input is a table’s batch, the --key that it was applied with.',
    },
    data: {
      kind: 'repeated',
      placeholder: 'NAME',
      describe: 'Check that the job ran on this data set. Reads the whole data set.',
    },
    program: {
      kind: 'repeated',
      placeholder: 'FOLDER|FILE',
      describe:
        'Check that the job ran this program, WASI command, Python script, .sql file or named example. Repeat it for a table’s audit.',
    },
    file: {
      kind: 'inputs',
      placeholder: 'PATH',
      describe: 'Check the files that were passed to the job with --file or --with.',
    },
    output: {
      kind: 'inputs',
      orStore: true,
      placeholder: 'PATH',
      describe: 'Check that these files, folders or s3://PREFIX match the output of the job.',
    },
    next: {
      kind: 'inputs',
      placeholder: 'RECEIPT',
      describe:
        'Verify a pipeline: each of these jobs must have read the output of the previous job.',
    },
    table: {
      kind: 'source',
      placeholder: 'FILE',
      describe:
        'Check which table versions the job read, using the RECEIPT.table file saved with the receipt.',
    },
    rows: {
      kind: 'sources',
      placeholder: 'FILE',
      describe: 'With --table, the output of `table export`. Default: fetch the rows from a node.',
    },
    opening: {
      kind: 'sources',
      placeholder: 'FILE',
      describe:
        'Check these openings of private fields against a statement, and show their values.',
    },
    dialect: {
      kind: 'text',
      placeholder: 'NAME',
      choices: ['sqlite', 'duckdb'],
      describe: 'With --program FILE.sql, require this dialect. Default: sqlite.',
    },
    param: {
      kind: 'repeated',
      placeholder: 'NAME=VALUE',
      describe: 'With --program FILE.sql, require this value of a parameter.',
    },
    submitter: {
      kind: 'text',
      placeholder: 'KEY|NAME',
      describe: 'Require this submitter or table owner: a public key, or a name in the trust file.',
    },
    tableName: {
      kind: 'text',
      placeholder: 'TABLE',
      describe: 'Require that the proof is about this table: NAME, OWNER/NAME, or an address.',
    },
    rowKey: {
      kind: 'text',
      placeholder: 'KEY',
      describe: 'Require that the proof shows the row with this key, or its absence.',
    },
    maxAge: {
      kind: 'text',
      placeholder: 'DURATION',
      describe: 'Require that the job or state is at most this old, such as 12h or 7d.',
    },
    require: {
      kind: 'repeated',
      placeholder: 'LIST',
      describe: 'Require any of: success, no-refusals, inputs (all were compared), no-warnings.',
    },
    ...nodeOptions,
    api: {
      ...nodeOptions.api,
      describe: `${nodeOptions.api.describe} Used only to fetch the rows of a table.`,
    },
    source: {
      kind: 'target',
      placeholder: 'FILE',
      describe: 'Save the source of a Python script or JavaScript program to this file.',
    },
    out: {
      kind: 'target',
      placeholder: 'FILE',
      describe:
        'Save the verified result to this file, or to this folder if the job produced files.',
    },
  },
  // Only tables are fetched from a node, and a saved dialect is for the user's own queries.
  ignoresSaved: ({ table, reexecute }) =>
    (table ?? reexecute) === undefined ? ['dialect', 'api', 'tokenFile'] : ['dialect'],
  misnamed: { '--each': 'Give the same files with --input.' },
  run: async (context, values) => {
    const { receipt: name, renew, confirm, out = null, source = null } = values;
    const trustName = values.trust ?? null;
    if (renew && (trustName === null || trustName === 'dev'))
      throw usageError('--renew needs a trust file', 'Pass one with --trust FILE.');
    if (confirm && !renew) throw usageError('--confirm needs --renew', 'Add --renew.');
    if (values.key !== undefined && values.input.length === 0)
      throw usageError(
        '--key needs --input',
        'Pass the batch with --input FILE. To require the key of a row, use --row-key.',
      );
    // The general help loads this file too, and should not wait for the verifier.
    const { commandHost, readOutputCopy } = await import('./host.ts');
    const { verdictCode } = await import('./print-report.ts');
    const { readProof, readTrust } = await import('./read-proof.ts');
    const { readSideFiles, savedPrograms, verifyAndPrint } = await import('./verify-files.ts');
    const { readRequirements } = await import('./read-requirements.ts');
    const requirements = await readRequirements(values, context.resolvePath);
    const bytes = await readProof(name);
    const next: FileContent[] = [];
    for (const file of values.next) next.push({ name: file, bytes: await readProof(file) });
    const trust = await readTrust(trustName, context);
    const host = commandHost(values, context);
    const [program, ...morePrograms] =
      requirements.query === undefined
        ? [...new Set(values.program)].map((one) => programSource(one, context))
        : [];
    const input = inputSource(values.input, values.data, context);
    const copies = {
      ...(await readSideFiles({
        file: values.file,
        table: values.table,
        rows: values.rows ?? [],
        opening: values.opening,
      })),
      input: input && { ...input, key: values.key },
      program,
      morePrograms,
      output: values.output.map(
        (path) => (hidden: ReadonlySet<string>) => readOutputCopy(path, hidden, context),
      ),
      next,
      reexecute: values.reexecute === undefined ? undefined : host.reexecution(values.reexecute),
    };
    // The original WASI command is not the module that ran. Only the saved program shows how it was
    // linked.
    const supplied = await savedPrograms(program === undefined ? next : [{ name, bytes }, ...next]);
    const remember = async ({ history }: VerifyReport): Promise<void> => {
      if (renew && history !== null && trust?.kind === 'checkpoint')
        await renewFile(context.resolvePath(trustName!), trust, history, confirm, context);
    };
    const request = { name, trust, copies, supplied, host };
    if (confirm) {
      // Confirm first, so that the report does not repeat the warnings that this clears.
      const { verifyFile } = await import('../../verifier/verify.ts');
      await remember(await verifyFile(bytes, { ...request, copies: { program, morePrograms } }));
      request.trust = await readTrust(trustName, context);
    }
    return verdictCode(
      await verifyAndPrint(
        bytes,
        { ...request, requirements, trace: values.explain ? [] : undefined },
        { out, source },
        context.output,
        confirm ? undefined : remember,
      ),
    );
  },
});

export function inputSource(
  paths: readonly string[],
  dataSets: readonly string[],
  context: Context,
): InputSource | undefined {
  if (paths.length + dataSets.length === 0) return undefined;
  return {
    name: [...paths, ...dataSets.map((name) => `the data set ${name}`)].join(', '),
    files: async (mayBeEmpty) => {
      const files: (readonly GivenFile[])[] = [
        paths.length === 0 ? [] : await findFiles(paths, { mayBeEmpty }),
      ];
      for (const name of dataSets) {
        const { openData } = await import('../../client/data-sets/open.ts');
        const { dataUser } = await import('../data/user.ts');
        const opened = await openData(name, dataUser(context));
        files.push(opened.files.map((file) => ({ ...file, dataSet: name })));
      }
      return files.flat();
    },
  };
}

function programSource(name: string, context: Context): ProgramSource {
  return {
    name,
    read: async () =>
      (await import('./verify-files.ts')).readProgramFile(context.resolvePath(name)),
    build: async (ran, link) =>
      (await import('./program-copy.ts')).programCopy(name, ran, link, context),
  };
}

async function renewFile(
  file: string,
  trust: Checkpoint,
  verified: SignedHistory,
  isSecondSource: boolean,
  { output }: Context,
): Promise<void> {
  // Repeating the same command with --confirm must not clear the warning.
  const isSameBlock = verified.final.timeMs === trust.renewed?.timeMs;
  const confirmedTrust = isSecondSource && !isSameBlock ? confirmTrust(trust, verified) : trust;
  if (isSecondSource && isSameBlock && trust.renewed?.confirmed !== undefined)
    output.warn(
      `${file} was renewed from this same block. To confirm it, get a newer proof from another source`,
    );
  const later = renewTrust(confirmedTrust, verified, Date.now());
  const epoch = later.renewed?.epoch ?? 0;
  if (later === trust)
    return output.note(`${file} stays at epoch ${epoch}: this proof is not from a later epoch`);
  await writeWhole(file, formatTrust(later));
  output.note(`${file} now lists the validators up to epoch ${epoch}`);
  const confirmed = later.renewed?.confirmed;
  if (confirmed === undefined && trust.renewed?.confirmed !== undefined)
    output.note('the renewal is confirmed');
  if (confirmed !== undefined)
    output.warn(
      `the changes after epoch ${confirmed.epoch} come from a single source, so warnings about former keys stay. ` +
        'To clear them, verify a receipt or proof from another source with --renew --confirm',
    );
}
