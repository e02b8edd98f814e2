/** The code shared by the `table` commands: options, account and output. */

import { hex } from '../../../protocol/bytes.ts';
import { parseJson } from '../../../protocol/json.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { sourceOf } from '../../../protocol/receipt/job/question.ts';
import { nativeKeys, nativeSuite, rememberingSuite } from '../../base/crypto.ts';
import { instantMs } from '../../base/printed-values.ts';
import { release } from '../../base/release.ts';
import { cutText, plainText, withoutControls } from '../../base/text.ts';
import type { AccountKeys } from '../../client/accounts/signer.ts';
import { spaceWarner } from '../../client/tables/low-space.ts';
import type { ChangedRows } from '../../client/tables/read/changed-rows.ts';
import type { TableSession } from '../../client/tables/session.ts';
import type { TableAccount } from '../../client/tables/tables.ts';
import { anyTerms } from '../../client/trust-option.ts';
import { builtBy, releaseOf } from '../../program/build-hint.ts';
import { parseFuel } from '../../program/fuel.ts';
import { tableProgram } from '../../program/kind.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { accountKey, keysOf, type PriceValues, priceLimitOf } from '../account/keys.ts';
import { keyFile } from '../connection/account-options.ts';
import { checkNetwork } from '../connection/check-network.ts';
import { askNode, nodeOptions, shortened, waitNotes } from '../connection/connect.ts';
import { dataDirOption } from '../connection/data-directory.ts';
import { sandboxCount, sandboxFor } from '../connection/sandbox.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context, OptionValues } from '../frame/command.ts';
import { claimOf, usageError } from '../frame/error.ts';
import { chosenTrust } from '../verify/choose-trust.ts';

export const textOption = (placeholder: string, describe: string) =>
  ({ kind: 'text', placeholder, describe }) as const;
export const fileOption = (describe: string) =>
  ({ kind: 'target', placeholder: 'FILE', describe }) as const;
export const countOption = (placeholder: string, describe: string, min = 0, max = 2 ** 48) =>
  ({ kind: 'integer', placeholder, describe, min, max }) as const;

export const fuelOption = {
  ...countOption('N', 'Fuel for each message. Default: chosen automatically.', 1, 2 ** 30),
  parse: parseFuel,
};

export function parseJsonArgument(name: string, text: string | undefined): unknown {
  try {
    return text === undefined ? undefined : parseJson(text);
  } catch {
    throw usageError(
      `${name} ${plainText(text!, 80)} is not JSON`,
      `Put it in single quotes: '{"kind":"interest"}'.`,
    );
  }
}

export const tableOptions = {
  ...nodeOptions,
  keyFile,
  account: textOption('devN', 'Act as dev0 to dev9 of a development network.'),
  dataDir: dataDirOption,
  trust: {
    ...textOption('FILE|dev', 'Trust file for the proofs (default: fetched from the node).'),
    orSource: true,
  },
} as const;
export const tableArgument = {
  kind: 'text',
  describe: 'NAME of a table of your own, OWNER/NAME, or an address.',
} as const;

type TableValues = OptionValues<typeof tableOptions> &
  PriceValues & {
    readonly table?: string;
  };
/** `table` is the table argument in the form that the client library expects. */
type OpenedSession = {
  readonly table: string;
  readonly genesis: Genesis;
  readonly session: TableSession;
  /** For a command that finds out only from the table that it writes. */
  readonly writingSession: () => Promise<TableSession>;
};
export type Opened = Omit<OpenedSession, 'writingSession'> & { readonly tables: TableAccount };

/**
 * A `report` repeats what the node says, and ignores `--trust`. Only a `write` needs a key for another
 * owner's table. A `replay` is a read that runs whole groups, so it gets several sandboxes.
 */
type TableUse = 'report' | 'read' | 'replay' | 'write';

export function withTables<T>(
  context: Context,
  values: TableValues,
  use: TableUse,
  work: (opened: Opened) => Promise<T>,
): Promise<T> {
  return withSession(context, values, use, async (opened) => {
    const { tableAccountOf } = await import('../../client/tables/tables.ts');
    return work({ ...opened, tables: tableAccountOf(opened.session) });
  });
}

export function withSession<T>(
  context: Context,
  values: TableValues,
  use: TableUse,
  work: (opened: OpenedSession) => Promise<T>,
): Promise<T> {
  const sandboxes = use === 'replay' ? sandboxCount(context) : 1;
  return askNode(values, context, async (node) => {
    const { sessionOn } = await import('../../client/tables/open-session.ts');
    const trust = use === 'report' ? undefined : await chosenTrust(node, values.trust, context);
    const options = {
      node,
      signal: context.signal,
      priceLimit: priceLimitOf(values),
      onLowBalance: context.output.warn,
      onAdvice: context.output.note,
      retryPolicy: waitNotes(node.url, context),
      trust: values.trust === undefined ? trust && anyTerms(trust) : trust,
      executor: () => sandboxFor(context, sandboxes),
    };
    const keyless = {
      ...(await sessionOn(options, { suite: rememberingSuite(nativeSuite), keysOf: nativeKeys })),
      explainsRefusals: true,
      warnOfSpace: spaceWarner(context.output.warn),
    };
    const { genesis } = keyless;
    const { table: given = '' } = values;
    const { table, isOwn } = await tableOfWord(given, genesis);
    let keys: AccountKeys | undefined;
    const keyed = async (): Promise<TableSession> => {
      keys ??= await keysOf(values, genesis, context);
      return { ...keyless, keys, account: keys.publicKey };
    };
    const writingSession = (): Promise<TableSession> => {
      // Some changes are sent before any proof is read.
      checkNetwork(trust!, genesis);
      return keyed();
    };
    const session = await (use === 'write' ? writingSession() : isOwn ? keyed() : keyless);
    return work({ table, genesis, session, writingSession }).catch((error: unknown) => {
      const isUnknown = error instanceof TableError && error.code === 'TABLE_UNKNOWN';
      if (!isUnknown || !isOwn) throw error;
      throw catalogued(
        error.code,
        `account ${shortened(hex(session.account))} has no table ${plainText(given, 80)}`,
        'Use OWNER/NAME for another account’s table. To list all tables: anwansi table list --all',
        claimOf(error),
      );
    });
  });
}

/**
 * Converts a table argument to the library's form. `isOwn` is set if it is relative to the user's
 * account.
 */
export async function tableOfWord(given: string, genesis: Genesis) {
  const [, owner, name] = /^([^/]+)\/(.+)$/s.exec(given) ?? [];
  const table = owner === undefined ? given : `${hex(await accountKey(owner, genesis))}/${name}`;
  return { table, isOwn: given !== '' && !/^[0-9a-f]{64}(\/|$)/i.test(table) };
}

/** @throws CliError USAGE */
export function parseTime(option: string, text: string): number {
  const ms = instantMs(text);
  if (ms !== null) return ms;
  const isZoneMissing = instantMs(text, 'UTC') !== null;
  throw usageError(
    `${option} ${plainText(text, 80)} is not a ${isZoneMissing ? 'time with a time zone' : 'valid time'}`,
    'Write it like 2026-12-31T09:00:00Z or "2026-12-31 10:00:00+01".',
  );
}

/** Prints a result without control characters, since keys, values, names and reasons are untrusted. */
export function printResult({ output }: Context, data: unknown, lines: readonly string[]): void {
  output.result(data, lines.map(withoutControls).join('\n'), true);
}

/** Limits how many changed rows are printed, and how many characters of each value. */
const shownRowCountMax = 10;
const shownValueLengthMax = 200;

/** Long values are shown from shortly before their first difference. */
function changeText(before: unknown, after: unknown): string {
  const old = [...(JSON.stringify(before) ?? 'unknown')];
  const next = [...(JSON.stringify(after) ?? 'unknown')];
  const isLong = Math.max(old.length, next.length) > shownValueLengthMax;
  const start = isLong ? old.findIndex((one, at) => one !== next[at]) - shownValueLengthMax / 4 : 0;
  return [old, next]
    .map((text) => (start > 0 ? ['…', ...text.slice(start)] : text))
    .map((text) => cutText(text.join(''), shownValueLengthMax))
    .join(' -> ');
}

export function changedRowLines({ rows, truncated }: ChangedRows): readonly string[] {
  if (rows.length === 0 && !truncated) return ['no row differs'];
  const lines = rows
    .slice(0, shownRowCountMax)
    .map(({ key, before, after }) => `row ${JSON.stringify(key)}: ${changeText(before, after)}`);
  if (truncated)
    lines.push(`and more; --json lists ${rows.length.toLocaleString('en')} of the rows`);
  else if (rows.length > lines.length)
    lines.push(`and ${rows.length - lines.length} more, which --json lists`);
  return lines;
}

/** Loads the program that an option names. */
export async function programOf(given: string, context: Context): Promise<Uint8Array | null> {
  if (given === 'none') return null;
  const { loadStepProgram } = await import('../../authoring/load-program.ts');
  const program = tableProgram(await loadStepProgram(given, context.resolvePath));
  if (sourceOf(program) !== null && releaseOf(program) !== release)
    context.output.note(
      `${given} has the runtime of release ${builtBy(program)}. Build its source again to get that of ${release}.`,
    );
  return program;
}
