/** The web worker of the console: runs jobs, audits receipts, and folds provisional results. */

import { SqlError } from '../../node/base/sql-error.ts';
import { queryEvents, type SqlRequest } from '../../node/client/engines/sql/generator.ts';
import { type RunEvent, runJob } from '../../node/client/jobs/generator.ts';
import { fetchProgram } from '../../node/client/jobs/named-program.ts';
import { filesNamed } from '../../node/engines/sql/match-files.ts';
import { parseQuery } from '../../node/engines/sql/planner/parse.ts';
import { isSameTable, tablePath } from '../../node/engines/sql/table.ts';
import { foldWork } from '../../node/program/audit-result.ts';
import { memoryFile } from '../../node/program/input.ts';
import { threadExecutor } from '../../node/sandbox/executor/thread.ts';
import { executorHost } from '../../node/verifier/host.ts';
import { type VerifyReport, verifyFile } from '../../node/verifier/verify.ts';
import { concatBytes, utf8 } from '../../protocol/bytes.ts';
import { portableKeys } from '../../protocol/crypto/signature.ts';
import { ProtocolError } from '../../protocol/errors.ts';
import { parseCid } from '../../protocol/merkle/cid.ts';
import { fuelCallMax } from '../../protocol/params.ts';
import { claimedJob } from '../../protocol/receipt/job/bundle.ts';
import { parseTrust } from '../../protocol/receipt/trust/trust.ts';
import { clientOf, type NodeAccess } from './network.ts';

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
  | { readonly program: Uint8Array; readonly input: File | undefined; readonly params: string }
  | PageQuery;

export type PageTask =
  | {
      readonly kind: 'run';
      readonly access: NodeAccess;
      readonly work: PageWork;
      readonly name: string;
      /** The key of the paying account; null to use a public account of a development network. */
      readonly seed: Uint8Array | null;
    }
  | {
      readonly kind: 'audit';
      readonly access: NodeAccess;
      readonly receipt: Uint8Array;
      readonly trust: string;
    }
  | {
      readonly kind: 'guess';
      readonly access: NodeAccess;
      readonly program: string;
      readonly parameters: string;
      /** Content ids of the lanes' leading values, in the order of the lanes. */
      readonly values: readonly string[];
    };

/** Messages from the worker. The last message of a task is never an `event`. */
export type TaskAnswer =
  | { readonly kind: 'event'; readonly event: RunEvent }
  | { readonly kind: 'ran' }
  | { readonly kind: 'audited'; readonly report: VerifyReport }
  /** Null if the program cannot render the result yet. */
  | { readonly kind: 'guessed'; readonly result: Uint8Array | null }
  | { readonly kind: 'failed'; readonly code: string | null; readonly message: string };

/** Serves tasks one after another. To cancel a task, the page terminates the worker. */
export function serveTasks(): void {
  addEventListener('message', ({ data }: MessageEvent<PageTask>) => {
    const post = (answer: TaskAnswer): void => postMessage(answer);
    perform(data, post).then(post, (error: unknown) => {
      const code = error instanceof ProtocolError ? error.code : null;
      post({ kind: 'failed', code, message: error instanceof Error ? error.message : `${error}` });
    });
  });
}

async function perform(task: PageTask, post: (answer: TaskAnswer) => void): Promise<TaskAnswer> {
  switch (task.kind) {
    case 'run': {
      const { access, work, name, seed } = task;
      const options = {
        node: clientOf(access),
        keys: seed === null ? undefined : portableKeys(seed),
      };
      const events =
        'query' in work
          ? queryEvents({ ...sqlRequest(work), name }, options, {
              networkTables: selectedTables(work),
            })
          : runJob({ ...work, name }, options);
      for await (const event of events) post({ kind: 'event', event });
      return { kind: 'ran' };
    }
    case 'audit': {
      const { executor, signal } = sandbox();
      const lacking = claimedJob(task.receipt)?.lacking;
      const program = lacking ? await fetchProgram(clientOf(task.access), lacking, signal) : null;
      const report = await verifyFile(task.receipt, {
        name: 'the receipt',
        trust: parseTrust(task.trust),
        copies: {},
        supplied: program === null ? [] : [program],
        host: executorHost(async () => executor, signal),
      });
      return { kind: 'audited', report };
    }
    case 'guess':
      return { kind: 'guessed', result: await guess(task) };
  }
}

function sandbox() {
  const executor = threadExecutor();
  return { executor, files: executor.files, signal: new AbortController().signal };
}

/** The result if the currently leading values were accepted. */
async function guess({
  access,
  program,
  parameters,
  values,
}: Extract<PageTask, { readonly kind: 'guess' }>): Promise<Uint8Array | null> {
  const node = clientOf(access);
  const blob = async (cid: string): Promise<Uint8Array> => {
    const pieces: Uint8Array[] = [];
    for await (const piece of node.getBlob(parseCid(cid)!)) pieces.push(piece);
    return concatBytes(...pieces);
  };
  const work = {
    program: await blob(program),
    parameters: utf8(parameters),
    values: await Promise.all(values.map(blob)),
    fuel: { combine: fuelCallMax, fold: fuelCallMax, render: fuelCallMax },
  };
  const fold = await foldWork({ work }, sandbox());
  return fold.kind === 'rendered' ? fold.result : null;
}

/** The addresses of the selected tables that the query reads. */
function selectedTables({ query, tables }: PageQuery): readonly string[] {
  const { tables: names } = parseQuery(query);
  return tables
    .filter(({ name, isSelected }) => isSelected && names.some((one) => isSameTable(one, name)))
    .map(({ address }) => address);
}

/** Maps each table to the files that match its name or pattern, or to the one file named `TABLE.*`. */
function sqlRequest({ query, files, tables: offered }: PageQuery): SqlRequest {
  const names = [...new Set(parseQuery(query).tables.map(tablePath))];
  const sorted = files.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const all = sorted.map((file) => memoryFile(file.name, file));
  const tables = names.map((table) => {
    const onNetwork = offered.filter(({ name }) => isSameTable(name, table));
    if (onNetwork.some(({ isSelected }) => isSelected)) return [table, []] as const;
    // A file left over from an earlier query must not stand in for a table of the network.
    if (names.length === 1 && files.length === 1 && onNetwork.length === 0)
      return [table, files] as const;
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
