/** Checks the final versions of a table that runs `schedulingProgram`, against what its writers have asked for. */
import { isDeepStrictEqual } from 'node:util';
import { sameBytes } from '../../protocol/bytes.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import {
  firstWakeMs,
  type ScheduleEntry,
  schedulePlace,
} from '../../protocol/ledger/tables/schedule-store.ts';
import { tableStore } from '../../protocol/ledger/tables/store.ts';
import { totalsOfHoldings } from '../support/tables/schedule-program.ts';
import type { Scene } from './mixed-clients.ts';

/** How often a call or a finish must run, and not before which chain time. */
type ExpectedRuns = { readonly count: number; readonly atMs: number };

export class ScheduleLaws {
  /** The last final version. */
  rows: ReadonlyMap<string, unknown> = new Map();
  /** The last four count what has happened while a scan was running. */
  readonly counts = {
    finishes: 0,
    versionsInScan: 0,
    epochsInScan: 0,
    seatChangesInScan: 0,
    jumpsInScan: 0,
  };
  readonly #expected = new Map<string, ExpectedRuns>();
  readonly #roots = new Map<number, Uint8Array>();
  readonly #finished = new Set<string>();
  readonly #scene: Scene;
  readonly #table: Uint8Array;
  #recordCount = 0;

  constructor(scene: Scene, table: Uint8Array) {
    this.#scene = scene;
    this.#table = table;
    let before = scene.laws.top;
    let wasScanning = false;
    scene.world.checker.onNewHeight.push(({ chain }) => {
      const isChanged = this.#followVersions();
      const { isScanning, counts } = this;
      if (wasScanning && isScanning) {
        const earlier = new StateCursor(before.map).skippedMs();
        const later = new StateCursor(chain.map).skippedMs();
        counts.versionsInScan += Number(isChanged);
        counts.epochsInScan += chain.header.epoch - before.header.epoch;
        counts.seatChangesInScan += Number(
          !sameBytes(chain.header.seatSetHash, before.header.seatSetHash),
        );
        counts.jumpsInScan += Number(later! > earlier!);
      }
      before = chain;
      wasScanning = isScanning;
    });
  }

  get #cursor(): StateCursor {
    return new StateCursor(this.#scene.laws.top.map);
  }

  get #entry(): ScheduleEntry | null {
    return schedulePlace(this.#cursor, this.#table).get();
  }

  get isScanning(): boolean {
    return this.#entry?.scan?.result === null;
  }

  expectRuns(name: string, count: number, atMs = 0): void {
    this.#expected.set(name, { count, atMs });
  }

  /** The calls that have yet to run, and whatever the table or the ledger still has of the schedule. */
  waiting(): string[] {
    const cursor = this.#cursor;
    const calls = [...this.#expected].filter(([name, { count }]) => this.#runsOf(name) < count);
    const left = {
      entry: this.#entry,
      wake: firstWakeMs(cursor),
      run: tableStore(cursor).run(this.#table).get(),
      job: cursor.open()[0] ?? null,
    };
    return [
      ...calls.map(([name]) => name),
      ...[...this.rows.keys()].filter((key) => key.startsWith('_')),
      ...Object.entries(left).flatMap(([what, value]) => (value === null ? [] : what)),
    ];
  }

  #runsOf(name: string): number {
    return (this.rows.get(`ran:${name}`) as number | undefined) ?? 0;
  }

  /** Returns whether the table has a new version. */
  #followVersions(): boolean {
    const store = tableStore(this.#cursor);
    const head = store.head(this.#table).get();
    if (head === null || head.transitions === this.#recordCount) return false;
    for (; this.#recordCount < head.transitions; this.#recordCount++) {
      const { version, root } = store.transition(this.#table, this.#recordCount).existing();
      this.#roots.set(version, root);
    }
    this.rows = this.#scene.host.rows(head.root);
    for (const [name, expected] of this.#expected) this.#check(name, expected);
    return true;
  }

  #check(name: string, { count, atMs }: ExpectedRuns): void {
    const { violate } = this.#scene.world.checker;
    if (this.#runsOf(name) > count) violate('once', `${name} has run ${this.#runsOf(name)} times`);
    if (((this.rows.get(`time:${name}`) as number | undefined) ?? atMs) < atMs)
      violate('time', `${name} has run early`);
    const result = this.rows.get(`result:${name}`) as
      | { version: number; totals?: object }
      | undefined;
    if (result === undefined || this.#finished.has(name)) return;
    this.#finished.add(name);
    this.counts.finishes += 1;
    const scanned = this.#scene.host.rows(this.#roots.get(result.version)!);
    if (
      !scanned.has(`_scans/${name}`) ||
      !isDeepStrictEqual(result.totals, totalsOfHoldings(scanned))
    )
      violate('totals', `${name} has ended with ${JSON.stringify(result)}`);
  }
}
