/** Default values that the help, the commands and the library share, so that each is stated once. */

/** The default accepted probability of a wrong result is 10^-n, where n is this exponent. */
export const defaultLossExponent = 9;
export const defaultLoss = `1e-${defaultLossExponent}`;

/** Number of validators in a development or embedded network. */
export const defaultSeatCount = 7;

/** Number of subtasks in a job, unless it has fewer items or more subtasks are cheaper. */
export const defaultSubtaskCount = 256;

/**
 * The highest fee that a job offers, as a multiple of the minimum fee. A busy network asks for up to
 * 128 times the minimum.
 */
export const defaultFeeFactor = 8n;

/**
 * The highest fee that a transaction offers, as a multiple of the fee on a quiet network. A first bid
 * allows 8 times the minimum price, and a busy network raises that minimum up to 128 times.
 */
export const defaultPriceLimitFactor = 1_024n;

/** The budget of a message, and the tokens of a new machine, as a multiple of the minimum fee. */
export const defaultBudgetFactor = 10_000n;

/** The fuel limit of one transaction on a table. It never depends on how messages are packed. */
export const transactionFuel = 2n ** 26n;

export const defaultHost = '127.0.0.1';
export const defaultPorts = {
  peers: 26_920,
  api: 26_922,
  metrics: 26_923,
  collections: 26_924,
} as const;

export const defaultConfigFile = 'config.toml';

/** The pause between two checks of all table pages on a node's disk. */
export const defaultScrubIntervalMs = 24 * 3_600_000;

/** The lowest memory cap of a peer: the pieces of a blob must fit in its share for pending writes. */
export const peerMemoryBytesMin = 2 ** 25;

/** More than a computer has cores, so a larger number of sandboxes is a typing error. */
export const sandboxCountMax = 1_024;
