/**
 * Repeats the scan that a group finishes, so that a follower takes no total from others.
 *
 * A rerun of that group alone cannot reveal a wrong total, because the scan's result is a part of its terms.
 */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { codec } from '../../../protocol/codec/codec.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { type GroupTerms, scheduleTermsOf } from '../../../protocol/table/encoding/orders.ts';
import {
  type ScanInput,
  type ScheduleTerms,
  scanInputShape,
  schedulePrefixes,
} from '../../../protocol/table/encoding/schedule.ts';
import type { TableWork } from '../../../protocol/table/host.ts';
import { runScan } from '../../../protocol/table/schedule/scan.ts';
import { digestOfRow, firstRowOf } from '../../../protocol/table/schedule/schedule.ts';
import { TrieOverlay } from '../../../protocol/table/trie/overlay.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { VersionName } from '../tables/read/version.ts';
import { type FeedSource, isGap } from './source.ts';
import { recordsAround } from './start.ts';

/** Runs work on a version, with the program of the group at hand. */
export type ScanRunner = <T>(at: VersionName, work: TableWork<T>) => Promise<T>;
/** A scan is `gone` if the node lacks the rows or the record of its version. */
type ScanCheck = 'none' | 'repeated' | 'gone';
type EndedScan = NonNullable<ScheduleTerms['scanned']>;

export const uncheckedText =
  'finishes a scan whose totals are not checked, because the node no longer has the scanned version';
const inputCodec = codec('scan input', 1_024, scanInputShape);
/** The ledger's result for a scan whose job has failed. Its reason is a code. */
const unavailableResult = /^\{"failure":\{"cause":"unavailable","reason":"\w*"\}\}$/;

function nameOfScan(version: number, input: ScanInput, { program }: TransitionRecord): string {
  return `${version} ${hex(inputCodec.encode(input))} ${hex(program!)}`;
}

/** Returns the scan's result, or null if it was not the first request of its version. */
function* repeatScan(input: ScanInput): TableWork<string | null> {
  const rows = yield* TrieOverlay.open(input.root, null);
  const request = yield* firstRowOf(rows, schedulePrefixes.scans);
  const isRequested = request?.key === input.key && sameBytes(digestOfRow(request), input.digest);
  return isRequested ? yield* runScan(input) : null;
}

/** Compares a scan's input with the record that made its version. @see spec/protocol/schedule.md SC14 */
function isMadeBy(
  start: TransitionRecord,
  { version, input }: EndedScan,
  terms: GroupTerms,
): boolean {
  if (start.outcome.kind !== 'done' || terms.allows !== 'transactions') return false;
  const isOfTable = sameBytes(terms.table, input.table) && terms.createdMs === input.createdMs;
  const isOfVersion = start.version + 1 === version && sameBytes(start.outcome.root, input.root);
  return isOfTable && isOfVersion && start.timeMs === input.timeMs && input.rules <= terms.rules!;
}

/** Checks the scans of one table. */
export class ScanChecker {
  readonly #source: Pick<FeedSource, 'record'>;
  /** A table runs one scan at a time, so one result is enough. */
  #last: { readonly name: string; readonly result: string | null } | undefined;

  constructor(source: Pick<FeedSource, 'record'>) {
    this.#source = source;
  }

  /** Returns false if the rows are gone. */
  async #repeat(
    name: string,
    version: number,
    input: ScanInput,
    run: ScanRunner,
  ): Promise<boolean> {
    const repeated = run({ version, root: input.root }, repeatScan(input));
    const result = await repeated.catch((error) => (isGap(error) ? false : Promise.reject(error)));
    if (result !== false) this.#last = { name, result };
    return result !== false;
  }

  /** Runs the scan that a group has started. By its finish, nobody may have these rows any more. */
  async start(group: TransitionRecord, input: ScanInput, run: ScanRunner): Promise<void> {
    const version = group.version + 1;
    await this.#repeat(nameOfScan(version, input, group), version, input, run);
  }

  /** Checks the scan that a group finishes, if any. @throws TableError AUDIT_REEXECUTION */
  async finish(group: TransitionRecord, terms: GroupTerms, run: ScanRunner): Promise<ScanCheck> {
    const scanned = scheduleTermsOf(terms)?.scanned;
    if (!scanned) return 'none';
    const { input, version, result } = scanned;
    const subject = `transition ${group.number} finishes a scan of version ${version}`;
    const wrong = (why: string) => new TableError('AUDIT_REEXECUTION', `${subject}, but ${why}`);
    const name = nameOfScan(version, input, group);
    const isKnown = this.#last?.name === name;
    if (!isKnown) {
      const isAfter = (record: TransitionRecord): boolean => record.version >= version;
      const { before, next } = await recordsAround(this.#source, group.number, isAfter);
      if (before === null && next > 0) return 'gone';
      const hasProgram = before?.record.program && sameBytes(before.record.program, group.program!);
      if (!hasProgram || !isMadeBy(before!.record, scanned, terms))
        throw wrong("the scan's input is not that of this version");
    }
    if (unavailableResult.test(result)) return 'none';
    if (!isKnown && !(await this.#repeat(name, version, input, run))) return 'gone';
    if (this.#last!.result !== result) throw wrong('running the scan again gives another result');
    return 'repeated';
  }
}
