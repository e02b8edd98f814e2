/**
 * Repeats the scan that a group finishes, so that a follower takes no total from others.
 *
 * A rerun of that group alone cannot reveal a wrong total, because the scan's result is a part of its terms.
 */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { codec } from '../../../protocol/codec/codec.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import {
  type GroupResult,
  type GroupTerms,
  scheduleTermsOf,
} from '../../../protocol/table/encoding/orders.ts';
import {
  type ScanInput,
  scanInputShape,
  schedulePrefixes,
} from '../../../protocol/table/encoding/schedule.ts';
import type { TableWork } from '../../../protocol/table/host.ts';
import { runScan } from '../../../protocol/table/schedule/scan.ts';
import { digestOfRow, firstRowOf, startedScan } from '../../../protocol/table/schedule/schedule.ts';
import { unavailableCause } from '../../../protocol/table/schedule/totals.ts';
import { TrieOverlay } from '../../../protocol/table/trie/overlay.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { VersionName } from '../tables/read/version.ts';
import { type FeedSource, gapError, isGap } from './source.ts';
import { recordsAround } from './start.ts';

/** Runs work on a version, with the program of the group at hand. */
export type ScanRunner = <T>(at: VersionName, work: TableWork<T>) => Promise<T>;

const inputCodec = codec('scan input', 1_024, scanInputShape);
/** The ledger's result for a scan whose job has failed. Its reason is a code. */
const unavailableResult = new RegExp(
  String.raw`^\{"failure":\{"cause":"${unavailableCause}","reason":"\w*"\}\}$`,
);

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

/** Checks the scans of one table. */
export class ScanChecker {
  readonly #source: Pick<FeedSource, 'record'>;
  /** A table runs one scan at a time, so one result is enough. */
  #last: { readonly name: string; readonly result: string | null } | undefined;

  constructor(source: Pick<FeedSource, 'record'>) {
    this.#source = source;
  }

  /** Runs the scan that a group has started, if any. By its finish, nobody may have these rows any more. */
  async start(
    group: TransitionRecord,
    terms: GroupTerms,
    made: GroupResult,
    run: ScanRunner,
  ): Promise<void> {
    const input = startedScan(terms, made);
    if (input === null) return;
    const version = group.version + 1;
    try {
      const result = await run({ version, root: input.root }, runScan(input));
      this.#last = { name: nameOfScan(version, input, group), result };
    } catch (error) {
      // The finish tries again.
      if (!isGap(error)) throw error;
    }
  }

  /**
   * Checks the scan that a group finishes, if any. Returns whether it has run that scan.
   * @throws TableError AUDIT_REEXECUTION, TABLE_FEED_GAP
   */
  async finish(group: TransitionRecord, terms: GroupTerms, run: ScanRunner): Promise<boolean> {
    const scanned = scheduleTermsOf(terms)?.scanned;
    if (!scanned) return false;
    const { input, version, result } = scanned;
    const wrong = (what: string): TableError =>
      new TableError(
        'AUDIT_REEXECUTION',
        `transition ${group.number} finishes a scan of version ${version}, but ${what}`,
      );
    const name = nameOfScan(version, input, group);
    const isKnown = this.#last?.name === name;
    if (!isKnown && !(await this.#isOfVersion(input, version, group, terms)))
      throw wrong("the scan's input is not that of this version");
    if (unavailableResult.test(result)) return false;
    if (!isKnown)
      this.#last = { name, result: await run({ version, root: input.root }, repeatScan(input)) };
    if (this.#last!.result === null) throw wrong('that version has another request');
    if (this.#last!.result !== result) throw wrong('running the scan again gives another result');
    return true;
  }

  /** Compares an input with the record that made its version. @see spec/protocol/schedule.md SC14 */
  async #isOfVersion(
    input: ScanInput,
    version: number,
    group: TransitionRecord,
    terms: GroupTerms,
  ): Promise<boolean> {
    const isAfter = (record: TransitionRecord): boolean => record.version >= version;
    const { before, next } = await recordsAround(this.#source, group.number, isAfter);
    if (before === null && next > 0) throw gapError(`the record that made version ${version}`);
    const start = before?.record;
    if (start?.outcome.kind !== 'done' || terms.allows !== 'transactions') return false;
    return (
      start.version + 1 === version &&
      sameBytes(start.outcome.root, input.root) &&
      start.program !== null &&
      sameBytes(start.program, group.program!) &&
      start.timeMs === input.timeMs &&
      sameBytes(terms.table, input.table) &&
      terms.createdMs === input.createdMs &&
      input.rules <= (terms.rules ?? 0)
    );
  }
}
