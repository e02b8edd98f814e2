/**
 * Finds the rows that an order's later messages will read, so that a host without them fetches them together.
 * No result depends on this file.
 */

/** The number of later messages that are scouted at once. */
const lookAheadCount = 512;
/** Scouting runs messages several times, so it begins only after this many waits for rows. */
const waitCountMin = 8;
/** Each pass finds one more level of reads that depend on other rows. */
const passCountMax = 4;

/** Runs a message without any effect, as if missing rows did not exist. Returns whether none was missing. */
type ScoutingRun = (at: number) => boolean;

/** Runs later messages only to learn which rows the host lacks. */
export class Scout {
  readonly #count: number;
  readonly #run: ScoutingRun;
  #scoutedUntil = 0;
  #waitCount = 0;

  constructor(count: number, run: ScoutingRun) {
    this.#count = count;
    this.#run = run;
  }

  /** Scouts from a message on, if the order keeps waiting for rows. */
  *before(at: number, waitCount: number): Generator<{ readonly isNeeded: false }, void, void> {
    if (at < this.#scoutedUntil || waitCount < this.#waitCount + waitCountMin) return;
    this.#waitCount = waitCount;
    this.#scoutedUntil = Math.min(at + lookAheadCount, this.#count);
    let open = Array.from({ length: this.#scoutedUntil - at }, (_, offset) => at + offset);
    for (let pass = 0; pass < passCountMax; pass++) {
      open = open.filter((next) => !this.#run(next));
      if (open.length === 0) return;
      yield { isNeeded: false };
    }
  }
}
