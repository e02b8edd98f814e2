/** Measures what statements cost: one beside a plain read, and those of a million rows beside a rebuild. */
import { join } from 'node:path';
import { mapLimit } from '../../node/base/async.ts';
import { createClient } from '../../node/client/index.ts';
import { statementsByPage } from '../../node/client/tables/read/statements.ts';
import { openSession, tableAccountOf } from '../../node/client/tables/tables.ts';
import { openArchived } from '../../node/mirror/archive.ts';
import { openDatabase } from '../../node/mirror/database.ts';
import { runMirror } from '../../node/mirror/mirror.ts';
import { newPlace, packageRoot } from '../../test/support/cli/anwansi-process.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { startValidators } from '../support/checkout.ts';
import { childrenCpu, exactly, paired, selfCpuMs, take } from '../support/measure.ts';
import { bankRows } from './mirror.ts';
import { tableRows } from './writer-tables.ts';

async function measure(
  effort: Effort,
  url: string,
  pid: number,
  file: string,
): Promise<readonly Row[]> {
  const session = await openSession({ node: createClient({ url }) });
  const tables = tableAccountOf(session);
  await tables.create('bank', { rows: () => bankRows(tableRows) });
  await runMirror(session, tables.address('bank'), {
    open: () => openDatabase(file, 'write'),
    once: true,
  });
  const times = { statement: [] as number[], get: [] as number[] };
  for (let run = -5; run < effort.runs(25); run++)
    for (const name of ['statement', 'get'] as const) {
      const { ms } = await take<unknown>(() =>
        tables[name]('bank', `a${(7_919 * (run + 5)) % tableRows}`),
      );
      if (run >= 0) times[name].push(ms);
    }

  const database = await openDatabase(file, 'read');
  const beforeRebuild = selfCpuMs();
  const version = await openArchived(database, {
    ...session,
    table: 'bank',
    at: undefined,
  }).finally(database.close);
  const rebuildMs = selfCpuMs() - beforeRebuild;
  const sign = statementsByPage(session, version);
  const before = childrenCpu(pid).allMs;
  const { value: sizes, ms } = await take(() =>
    mapLimit([...version.pages.keys()], 3, async (index) =>
      Math.max(
        ...(await sign(index, await version.page(index))).map(({ statement }) => statement.length),
      ),
    ),
  );
  const validatorMs = (childrenCpu(pid).allMs - before) / 4;
  return [
    paired('one statement', 'ms', times.statement, { name: 'one `get`', values: times.get }),
    {
      what: 'the largest statement',
      unit: 'bytes',
      figure: exactly(Math.max(...sizes)),
    },
    paired(`${tableRows} statements: processor time of a validator`, 'ms', [validatorMs], {
      name: "a mirror's rebuild",
      values: [rebuildMs],
    }),
    { what: `${tableRows} statements: elapsed time`, unit: 'ms', figure: exactly(ms) },
  ];
}

/**
 * The pages come from a SQLite mirror, and no files are written. A validator's time is the mean of the
 * four, and includes their ordinary work on blocks.
 */
export const statements: Benchmark = {
  name: 'statements',
  question: 'What do statements cost?',
  run: async (effort) => {
    const { urls, pid, stop } = await startValidators(packageRoot);
    const { directory, remove } = newPlace();
    return measure(effort, urls[0]!, pid, join(directory, 'bank.db')).finally(() =>
      stop().then(remove),
    );
  },
};
