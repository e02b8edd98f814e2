/** The processor of a simulated machine, which its running lanes share equally. */

type Running = { leftMs: number; readonly finish: () => void };

export class Processor {
  /** The time that it has spent on lanes that have finished or were aborted, or that still run. */
  usedMs = 0;
  readonly #running = new Map<string, Running>();
  readonly #now: () => number;
  readonly #after: (delayMs: number, act: () => void) => void;
  #sinceMs = 0;
  /** Counts the changes to the running lanes. Each makes the earlier timers void. */
  #changes = 0;

  constructor(now: () => number, after: (delayMs: number, act: () => void) => void) {
    this.#now = now;
    this.#after = after;
  }

  run(key: string, workMs: number, finish: () => void): void {
    this.#change(() => this.#running.set(key, { leftMs: workMs, finish }));
  }

  abort(key: string): void {
    if (this.#running.has(key)) this.#change(() => this.#running.delete(key));
  }

  /** Drops all lanes, as a restart does. */
  clear(): void {
    this.#running.clear();
  }

  #change(change: () => void): void {
    const passedMs = this.#now() - this.#sinceMs;
    this.#sinceMs = this.#now();
    if (this.#running.size > 0) this.usedMs += passedMs;
    for (const lane of this.#running.values()) lane.leftMs -= passedMs / this.#running.size;
    change();
    const changes = ++this.#changes;
    const [first] = [...this.#running].sort(([, a], [, b]) => a.leftMs - b.leftMs);
    if (first === undefined) return;
    const [key, { leftMs, finish }] = first;
    this.#after(Math.max(0, Math.ceil(leftMs * this.#running.size)), () => {
      if (changes !== this.#changes) return;
      this.abort(key);
      finish();
    });
  }
}
