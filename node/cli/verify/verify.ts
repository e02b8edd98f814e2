/** The command `verify`: verifies a receipt or a proof offline. */

import {
  confirmTrust,
  renewTrust,
  type SignedHistory,
} from '../../../protocol/receipt/trust/renewal.ts';
import { type Checkpoint, formatTrust } from '../../../protocol/receipt/trust/trust.ts';
import type { FileContent, InputSource, ProgramSource } from '../../client/verify/request.ts';
import type { VerifyReport } from '../../client/verify/verify.ts';
import { writeWhole } from '../../files.ts';
import { findFiles } from '../../program/find-files.ts';
import type { GivenFile } from '../../sql/match-files.ts';
import { nodeOptions } from '../connection/connect.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';

export const verify = defineCommand({
  name: 'verify',
  summary: 'Verify a receipt or a proof offline.',
  examples: [
    ['anwansi verify primes-1a2b3c4d.receipt --trust dev', 'A receipt of a development network.'],
    ['anwansi verify job.receipt --trust trust.json', 'With your own trust file.'],
    [
      'anwansi verify job.receipt --trust trust.json --input sales.csv --program ./totals',
      'And that it was this program, on this input.',
    ],
    [
      'anwansi verify words.receipt --trust dev --reexecute 3 --input book.txt',
      'Also execute three randomly chosen subtasks again.',
    ],
    [
      'anwansi verify words.receipt --trust dev --out words.txt',
      'Write the proved result to a file.',
    ],
    ['anwansi verify html.receipt --trust dev --output html/', 'Check the files that a job wrote.'],
    ['anwansi verify account.proof --trust trust.json', 'Verify a state entry.'],
    [
      'anwansi verify job.receipt --trust trust.json --renew',
      'Also remember how the validators have changed.',
    ],
  ],
  arguments: {
    receipt: {
      kind: 'source',
      describe: 'A receipt (from `run`) or a proof (from `state get --proof`).',
    },
  },
  options: {
    trust: {
      kind: 'text',
      placeholder: 'FILE|dev',
      orSource: true,
      describe: 'Trust file with the network and your policy.',
    },
    renew: {
      kind: 'flag',
      describe: 'If the file is verified, move the trust file forward to its epoch.',
    },
    confirm: {
      kind: 'flag',
      describe:
        'With --renew: the file is from a second, independent source, and confirms an earlier renewal.',
    },
    reexecute: {
      kind: 'integer',
      placeholder: 'K',
      describe: 'Number of subtasks to execute again on this machine.',
      min: 1,
      max: 65_536,
    },
    input: {
      kind: 'inputs',
      placeholder: 'PATH',
      describe: 'Your copy of the input; the job must have run on it.',
    },
    data: {
      kind: 'repeated',
      placeholder: 'NAME',
      describe: 'The same, from a data set of yours, which is read whole.',
    },
    program: {
      kind: 'text',
      placeholder: 'FOLDER|FILE',
      describe:
        'Your copy of the program, WASI command or Python script, or the name of an example; the job must have run it.',
    },
    file: {
      kind: 'inputs',
      placeholder: 'PATH',
      describe: 'Your copies of the files that the job was given with --file or --with.',
    },
    output: {
      kind: 'inputs',
      orStore: true,
      placeholder: 'PATH',
      describe: 'Your folders, files or s3://PREFIX; they must be outputs of the job.',
    },
    next: {
      kind: 'inputs',
      placeholder: 'RECEIPT',
      describe: 'Receipts of further jobs; each must have run on the outputs of the one before.',
    },
    table: {
      kind: 'source',
      placeholder: 'FILE',
      describe: 'The file RECEIPT.table of `run` or `sql`; the job must have run on that version.',
    },
    rows: {
      kind: 'sources',
      placeholder: 'FILE',
      describe:
        'With --table, what `table export` wrote of it. Default: a node is asked if need be.',
    },
    ...nodeOptions,
    api: {
      ...nodeOptions.api,
      describe: `${nodeOptions.api.describe} Only for the pages of a table.`,
    },
    source: {
      kind: 'target',
      placeholder: 'FILE',
      describe: 'Output file for the source of a Python job or a JavaScript program.',
    },
    out: {
      kind: 'target',
      placeholder: 'FILE',
      describe: 'Output file for the verified result; a folder if it consists of files.',
    },
  },
  misnamed: { '--each': 'Give the same files with --input.' },
  run: async (context, values) => {
    const { receipt: name, renew, confirm, out = null, source = null } = values;
    const trustName = values.trust ?? null;
    if (renew && (trustName === null || trustName === 'dev'))
      throw usageError('--renew needs a trust file', 'Name one with --trust FILE.');
    if (confirm && !renew) throw usageError('--confirm needs --renew', 'Add --renew.');
    // The general help loads this file too, and should not wait for the verifier.
    const { commandHost, readOutputCopy } = await import('./host.ts');
    const { verdictCode } = await import('./print-report.ts');
    const { readProof, readTrust } = await import('./read-proof.ts');
    const { readSideFiles, savedPrograms, verifyAndPrint } = await import('./verify-files.ts');
    const bytes = await readProof(name);
    const next: FileContent[] = [];
    for (const file of values.next) next.push({ name: file, bytes: await readProof(file) });
    const trust = await readTrust(trustName, context);
    const host = commandHost(values, context);
    const program =
      values.program === undefined ? undefined : programSource(values.program, context);
    const copies = {
      ...(await readSideFiles({ file: values.file, table: values.table, rows: values.rows ?? [] })),
      input: inputSource(values.input, values.data, context),
      program,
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
    return verdictCode(
      await verifyAndPrint(bytes, request, { out, source }, context.output, remember),
    );
  },
});

function inputSource(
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
        const { openData } = await import('../../data-sets/open.ts');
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
      `${file} was renewed from this very block. To confirm it, get a newer proof from another source`,
    );
  const later = renewTrust(confirmedTrust, verified, Date.now());
  const epoch = later.renewed?.epoch ?? 0;
  if (later === trust)
    return output.note(`${file} stays at epoch ${epoch}: this proof is not from a later epoch`);
  await writeWhole(file, formatTrust(later));
  output.note(`${file} now knows the seats up to epoch ${epoch}`);
  const confirmed = later.renewed?.confirmed;
  if (confirmed !== undefined)
    output.warn(
      `the changes after epoch ${confirmed.epoch} come from a single source, so warnings about former keys stay. ` +
        'To end them, verify a receipt or proof from another source with --renew --confirm',
    );
}
