/** The worker that runs jobs, audits receipts, and folds provisional results. */
import '../zod-setup.ts';

import { wholeOf } from '../../../node/base/async.ts';
import { SqlError } from '../../../node/base/sql-error.ts';
import { queryEvents, type SqlRequest } from '../../../node/client/engines/sql/generator.ts';
import { runJob } from '../../../node/client/jobs/generator.ts';
import { fetchProgram } from '../../../node/client/jobs/named-program.ts';
import { filesNamed } from '../../../node/engines/sql/match-files.ts';
import { parseQuery } from '../../../node/engines/sql/planner/parse.ts';
import { isSameTable, tablePath } from '../../../node/engines/sql/table.ts';
import { foldWork } from '../../../node/program/audit-result.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { executorHost } from '../../../node/verifier/host.ts';
import { type VerifyReport, verifyFile } from '../../../node/verifier/verify.ts';
import matmul from '../../../programs/jobs/matmul/matmul.wasm';
import mean from '../../../programs/jobs/mean/mean.wasm';
import montecarlo from '../../../programs/jobs/montecarlo/montecarlo.wasm';
import nqueens from '../../../programs/jobs/nqueens/nqueens.wasm';
import primes from '../../../programs/jobs/primes/primes.wasm';
import topwords from '../../../programs/jobs/topwords/topwords.wasm';
import wordcount from '../../../programs/jobs/wordcount/wordcount.wasm';
import { utf8 } from '../../../protocol/bytes.ts';
import { portableKeys } from '../../../protocol/crypto/signature.ts';
import { parseCid } from '../../../protocol/merkle/cid.ts';
import { fuelCallMax } from '../../../protocol/params.ts';
import { claimedJob } from '../../../protocol/receipt/job/bundle.ts';
import { parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { clientOf, type NodeAccess } from '../access.ts';
import { post, serveTasks } from './serve.ts';

/** The program that runs queries, in Base64; injected by the bundler. */
declare const sqlEngineText: string;

export type OfferedTable = {
  readonly name: string;
  readonly address: string;
  readonly isSelected: boolean;
};

type PageQuery = {
  readonly query: string;
  readonly files: readonly File[];
  readonly tables: readonly OfferedTable[];
};

export type PageWork =
  | {
      readonly program: Uint8Array | string;
      readonly input: File | undefined;
      readonly params: string;
    }
  | PageQuery;

/** `seed` is the key of the paying account, or null for a public account of a development network. */
type RunTask = { readonly work: PageWork; readonly name: string; readonly seed: Uint8Array | null };
/** `values` are the content ids of the lanes' leading values, in the order of the lanes. */
export type GuessTask = {
  readonly program: string;
  readonly parameters: string;
  readonly values: readonly string[];
};

const examples: Readonly<Record<string, Uint8Array>> = {
  matmul,
  mean,
  montecarlo,
  nqueens,
  primes,
  topwords,
  wordcount,
};

async function run({ work, name, seed }: RunTask, access: NodeAccess): Promise<void> {
  const options = {
    node: clientOf(access),
    keys: seed === null ? undefined : portableKeys(seed),
    trust: access.trust ?? undefined,
  };
  const events =
    'query' in work
      ? queryEvents({ ...sqlRequest(work), name }, options, {
          networkTables: selectedTables(work),
          skipsUnusedTables: true,
        })
      : runJob(
          {
            ...work,
            program: typeof work.program === 'string' ? examples[work.program]! : work.program,
            name,
          },
          options,
        );
  for await (const event of events) post({ kind: 'event', event });
}

async function audit(receipt: Uint8Array, access: NodeAccess): Promise<VerifyReport> {
  const node = clientOf(access);
  const { executor, signal } = sandbox();
  const lacking = claimedJob(receipt)?.lacking;
  const program = lacking ? await fetchProgram(node, lacking, signal) : null;
  return verifyFile(receipt, {
    name: 'the receipt',
    trust: parseTrust(access.trust ?? (await node.trust())),
    copies: {},
    supplied: program === null ? [] : [program],
    host: executorHost(async () => executor, signal),
  });
}

function sandbox() {
  const executor = threadExecutor();
  return { executor, files: executor.files, signal: new AbortController().signal };
}

/** The result if the currently leading values were accepted; null if the program cannot render it yet. */
async function guess(
  { program, parameters, values }: GuessTask,
  access: NodeAccess,
): Promise<Uint8Array | null> {
  const node = clientOf(access);
  const blob = (cid: string): Promise<Uint8Array> => wholeOf(node.getBlob(parseCid(cid)!));
  const work = {
    program: await blob(program),
    parameters: utf8(parameters),
    values: await Promise.all(values.map(blob)),
    fuel: { combine: fuelCallMax, fold: fuelCallMax, render: fuelCallMax },
  };
  const fold = await foldWork({ work }, sandbox());
  return fold.kind === 'rendered' ? fold.result : null;
}

function selectedTables({ tables }: PageQuery): readonly string[] {
  return tables.filter(({ isSelected }) => isSelected).map(({ address }) => address);
}

/** Maps each table to the files that match its name or pattern, or to the one file named `TABLE.*`. */
function sqlRequest({ query, files, tables: offered }: PageQuery): SqlRequest {
  const names = [...new Set(parseQuery(query).tables.map(tablePath))];
  const sorted = files.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const all = sorted.map((file) => memoryFile(file.name, file));
  const tables = names.map((table) => {
    const onNetwork = offered.filter(({ name }) => isSameTable(name, table));
    if (onNetwork.some(({ isSelected }) => isSelected)) return [table, []] as const;
    // A file left over from an earlier query must not stand in for a table of the network, or for its collection.
    const mayBeOnNetwork = onNetwork.length > 0 || offered.some(({ isSelected }) => isSelected);
    if (names.length === 1 && files.length === 1 && !mayBeOnNetwork) return [table, files] as const;
    const named = filesNamed(table, all);
    const own = named.length > 0 ? named : filesNamed(`${table}.*`, all);
    if (own.length === 0 && onNetwork.length > 0)
      throw new SqlError(
        'SQL_TABLE',
        `to query ${table}, select it under “Tables on this network”`,
      );
    const isShared = names.some(
      (other) => other !== table && other.split('/').at(-1) === table.split('/').at(-1),
    );
    if (isShared || (named.length === 0 && own.length > 1))
      throw new SqlError(
        'SQL_TABLE',
        `cannot determine from the file names which file is ${table}`,
      );
    return [table, own.map((file) => sorted[all.indexOf(file)]!)] as const;
  });
  const engine = Uint8Array.from(atob(sqlEngineText), (character) => character.charCodeAt(0));
  return { query, tables: Object.fromEntries(tables), engine };
}

const tasks = { run, audit, guess };
export type JobTasks = typeof tasks;
serveTasks(tasks);
