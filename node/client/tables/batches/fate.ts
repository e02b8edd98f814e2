/** Tracks whether a write may have been applied, and stops a call that could apply it twice. */
import { assert } from '../../../../protocol/assert.ts';

/** Each call has one. Its methods report facts, which for a batch in pieces concern the current piece. */
export class WriteFate {
  readonly #hasId: boolean;
  /** Whether another call may have applied the write, or may still do so. */
  #mayHaveOtherCall: boolean;
  /** The tag that this call has sent, unless it is proved to have had no effect. */
  #sentTag: string | null = null;
  /** The number of messages in earlier pieces. */
  #appliedCount = 0;

  constructor({ hasId }: { readonly hasId: boolean }) {
    this.#hasId = hasId;
    this.#mayHaveOtherCall = hasId;
  }

  /** False only if nothing was sent, or if it is proved that the write had no effect. */
  get mayBeApplied(): boolean {
    return this.mayPieceBeApplied || this.#appliedCount > 0;
  }

  get mayPieceBeApplied(): boolean {
    return this.#mayHaveOtherCall || this.#sentTag !== null;
  }

  /** An interrupted call may have left a ticket. */
  suspectEarlierCall(): void {
    this.#mayHaveOtherCall = true;
  }

  /** Await this before each transaction. The transaction counts as sent once its ticket is stored. */
  async beforeSend(tag: string, storeTicket: () => unknown): Promise<void> {
    assert((this.#sentTag ?? tag) === tag, 'a new tag follows a proof that the last had no effect');
    assert(this.#hasId || !this.#mayHaveOtherCall, 'only an id makes it safe to repeat a call');
    await storeTicket();
    this.#sentTag = tag;
  }

  /** What this call has sent is proved to have had no effect. Another call with its id may still succeed. */
  ruleOutAttempt(): void {
    this.#sentTag = null;
  }

  /** It is proved that no other call has applied the write, or will. */
  ruleOutOtherCalls(): void {
    this.#mayHaveOtherCall = false;
  }

  /** Continues with the piece that follows `from` applied messages. */
  beginPiece(from: number, { hasTicket }: { readonly hasTicket: boolean }): void {
    const isSamePlace = from === this.#appliedCount;
    assert(!this.#hasId && from >= this.#appliedCount, 'pieces have no id, and only move forward');
    assert(!isSamePlace || hasTicket || !this.mayPieceBeApplied, 'an open piece is not cut again');
    this.#appliedCount = from;
    this.#mayHaveOtherCall = hasTicket;
    this.#sentTag = null;
  }
}
