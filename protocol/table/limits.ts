/** The prices and limits of tables that a sandbox process needs too. This file imports nothing. */

/** The fuel for each byte that a host handles. */
export const byteFuel = 16n;
/** In format 2, the fuel for each level of the trie on the way to a row. */
export const levelFuel = 8_192;

/**
 * The limits of a large order, which declares its fuel. `rowBytes` counts rows before and after each round.
 * Only transactions have outcomes.
 */
export const largeOrderLimits = {
  bytes: 48_640,
  messages: 8_192,
  pages: 4_096,
  fuel: 2n ** 33n,
  rowBytes: 16 * 1024 * 1024,
  outcomeBytes: 4 * 1024 * 1024,
} as const;
