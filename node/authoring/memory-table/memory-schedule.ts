/** What the ledger keeps of a table's schedule (SC10), for a table in memory, whose balance never runs out. */
import {
  type ScanInput,
  type ScheduleTerms,
  sliceCountMax,
} from '../../../protocol/table/encoding/schedule.ts';
import type { SentCall } from '../../client/typed/access.ts';
import type { LoneEnd } from '../lone-transaction.ts';

export class MemorySchedule {
  /** `result` is null until the scan has run. */
  scan: { readonly input: ScanInput; readonly version: number; result: string | null } | null =
    null;
  /** While this has any, no scan finishes. */
  readonly holds = new Set<object>();
  /** By the id of their request. */
  readonly finishes = new Map<string, SentCall[]>();
  #dueMs: number | null = null;

  get #isActive(): boolean {
    return this.#dueMs !== null || this.scan !== null;
  }

  hasWork(timeMs: number): boolean {
    const hasScanWork = this.scan !== null && (this.scan.result === null || this.holds.size === 0);
    return hasScanWork || (this.#dueMs !== null && this.#dueMs <= timeMs);
  }

  terms(isDueOrder: boolean): ScheduleTerms {
    const { scan } = this;
    const isFinishing = isDueOrder && scan !== null && this.holds.size === 0;
    const scanned = isFinishing ? { ...scan, result: scan.result! } : null;
    const slicesMax = scan === null || isFinishing ? sliceCountMax : null;
    return { isActive: this.#isActive, slicesMax, scanned };
  }

  take(
    told: ScheduleTerms,
    { report, started }: Pick<LoneEnd, 'report' | 'started'>,
    version: number,
  ): void {
    if (report === null) return;
    this.#dueMs = report.dueMs;
    if (told.slicesMax !== null) this.scan = started && { input: started, version, result: null };
  }

  /** After a new program or an edit, as in SC19. */
  reset(): void {
    if (this.#isActive) this.#dueMs = 0;
    this.scan = null;
  }
}
