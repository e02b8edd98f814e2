// What `step(row, message, context)` is given. Rows and messages are JSON of at most 16 KiB.
// `row` is null if the key has none. What `step` returns is the new row; null deletes it.
// If it throws, the whole transition fails, and the table stays as it was.

interface Step {
  /** Of the row. */
  readonly key: string;
  readonly from: {
    /** The account that applied the batch, in hexadecimal. */
    readonly writer: string;
    /** The key whose step sent this message; null for a message of the batch. */
    readonly key: string | null;
  };
  /** Chain time at which the transition began, in milliseconds since 1970. */
  readonly timeMs: number;
  /** 1 for the messages of the batch, 2 for those that they sent, and so on. */
  readonly round: number;
  /** The key gets the message in the next round. An invalid key or message refuses the message at hand. */
  send(key: string, message: unknown): void;
  /**
   * Ends the step, and drops the message with its change of the row and all that it sent. After
   * round 1 it fails the whole transition: send a refund instead.
   */
  refuse(reason: string): never;
}
