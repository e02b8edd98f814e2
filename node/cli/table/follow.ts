/** The commands that follow a table: `table watch` and `table mirror`. */

import { spanText, withoutControls } from '../../base/text.ts';
import type { WatchedVersion } from '../../client/feed/watch.ts';
import type { MirrorProgress } from '../../mirror/mirror.ts';
import { maxAge } from '../connection/connect.ts';
import { defineCommand } from '../frame/command.ts';
import { databaseOpener } from './archive.ts';
import {
  countOption,
  printResult,
  tableArgument as table,
  tableOptions,
  withTables,
} from './open.ts';

/** Milliseconds between two lines of progress, and the age of a head that deserves a warning. */
const progressMs = 5_000;
const staleMs = 60_000;

const followOptions = {
  ...tableOptions,
  once: { kind: 'flag', describe: 'Stop at the version that is the latest now.' },
  maxAge: {
    ...maxAge,
    describe: 'With --once, the maximum age of that version, such as 30s or 7d.',
  },
  skipGaps: {
    kind: 'flag',
    describe: 'Accept one snapshot in place of versions that the node no longer has.',
  },
} as const;

/** The line of a version comes last, so that a consumer can save it as its checkpoint. */
function* eventsOf({ orders, changes, ...rest }: WatchedVersion): Generator<object> {
  const { version } = rest;
  for (const { messages, place: order, ...sender } of orders)
    for (const message of messages)
      yield { type: 'message', version, order, ...sender, ...message };
  for (const change of changes) yield { type: 'change', version, ...change };
  yield { type: 'version', ...rest };
}

export const tableWatch = defineCommand({
  name: 'table watch',
  summary: 'Print the calls and the changed rows of each new version as JSON Lines, verified.',
  examples: [
    ['anwansi table watch shop', 'Begins with a snapshot of all rows.'],
    ['anwansi table watch shop --since 812 --once', 'What has happened since version 812.'],
  ],
  arguments: { table },
  options: {
    ...followOptions,
    since: countOption('VERSION', 'The last version that you have processed.'),
  },
  run: (context, values) =>
    withTables(context, values, 'replay', async ({ tables, table }) => {
      const { output } = context;
      let wasStale = false;
      const onHead = ({ timeMs }: { readonly timeMs: number }): void => {
        const isStale = Date.now() - timeMs > staleMs;
        if (isStale && !wasStale)
          output.warn(`the node's latest proof is ${spanText(Date.now() - timeMs)} old`);
        wasStale = isStale;
      };
      const { since, once, skipGaps } = values;
      let version = since;
      for await (const next of tables.watch(table, { since, once, skipGaps, onHead })) {
        for (const event of eventsOf(next))
          output.event(event, withoutControls(JSON.stringify(event)));
        ({ version } = next);
      }
      if (output.json) output.result({ version }, '');
    }),
});

function progressText({ prefix, version, latest, timeMs }: MirrorProgress): string {
  if (version < 0) return `${prefix}_rows: copying the rows`;
  const lag =
    timeMs === null ? '' : `, complete up to ${spanText(Math.max(0, Date.now() - timeMs))} ago`;
  return `${prefix}_rows: version ${version} of ${latest}${lag}`;
}

export const tableMirror = defineCommand({
  name: 'table mirror',
  summary: 'Keep the rows, their history and their proofs in a SQLite or PostgreSQL database.',
  examples: [
    [
      'anwansi table mirror shop shop.db',
      'Runs until you stop it, and continues when you start it again.',
    ],
    [
      'anwansi table mirror shop postgres://mirror@db/books --once',
      'The password can be in PGPASSWORD.',
    ],
  ],
  arguments: {
    table,
    database: { kind: 'text', describe: 'A SQLite file, or a postgres:// URL.' },
  },
  options: {
    ...followOptions,
    since: countOption('VERSION', 'The first version of a new mirror. Default: the latest.'),
    metricsPort: countOption('PORT', "Serve the mirror's lag at /metrics on 127.0.0.1.", 0, 65_535),
  },
  run: (context, values) =>
    withTables(context, values, 'replay', async ({ tables, table, session }) => {
      const { output } = context;
      const { runMirror } = await import('../../mirror/mirror.ts');
      const { since, once, skipGaps, metricsPort } = values;
      const retryPolicy = { ...session.retryPolicy, ...(!once && { awayMs: Infinity }) };
      let shown = { atMs: -Infinity, version: NaN, hasLag: false };
      let latest: MirrorProgress | undefined;
      const metrics =
        metricsPort === undefined
          ? null
          : await (await import('../../mirror/metrics.ts')).serveMirrorMetrics(
              metricsPort,
              () => latest,
            );
      if (metrics !== null) output.note(`metrics at ${metrics.address}/metrics`);
      const end = await runMirror({ ...session, retryPolicy }, tables.address(table), {
        open: databaseOpener(values.database, 'write', context),
        since,
        once,
        skipGaps,
        onDestination: ({ prefix, tables, takenPrefix }) => {
          output.note(`writing to the SQL tables ${tables.join(', ')}`);
          if (takenPrefix !== null)
            output.warn(
              `${takenPrefix}_rows belongs to another table, such as one of another owner or network; query ${prefix}_rows, or use a new database`,
            );
        },
        onLaterStart: (first) =>
          output.warn(
            `this mirror begins at version ${first}; for the history since version ${since}, use a new database`,
          ),
        onMissingProofs: (version) =>
          output.warn(
            `the node lacks the proofs of the orders of version ${version}, and perhaps of later ones; the mirror stores their calls, but cannot prove them`,
          ),
        onUnflushed: () =>
          output.warn(
            "another program is using the database, so its latest rows are still in its -wal file; copy it with SQLite's .backup",
          ),
        onViews: (names) => output.note(`the collections have the views ${names.join(', ')}`),
        onViewWarning: output.warn,
        onOutage: ({ message }, pauseMs) =>
          output.warn(`${message}; connecting again in ${pauseMs / 1_000} s`),
        onProgress: (progress) => {
          const { version, timeMs, callsSince } = progress;
          if (callsSince !== (latest?.callsSince ?? 1))
            output.note(
              `this mirror has the changes and the proof of each call from version ${callsSince} on`,
            );
          latest = progress;
          const pauseMs =
            version !== shown.version || (timeMs !== null && !shown.hasLag)
              ? progressMs
              : Date.now() - (timeMs ?? Infinity) > staleMs
                ? staleMs
                : Infinity;
          if (performance.now() - shown.atMs < pauseMs) return;
          shown = { atMs: performance.now(), version, hasLag: timeMs !== null };
          output.note(progressText(progress));
        },
      }).finally(() => metrics?.stop());
      printResult(context, end, [progressText(end)]);
    }),
});
