/** Default values that the help, the commands and the library share, so that each is stated once. */

/** The accepted probability of a wrong result is 10 to the power of minus this. */
export const defaultLossExponent = 9;
export const defaultLoss = `1e-${defaultLossExponent}`;

/** Validators of a development or embedded network. */
export const defaultSeatCount = 7;

/** Subtasks of a job, unless it has fewer items or more are cheaper. */
export const defaultSubtaskCount = 256;

/** The most that a job offers for fuel, as a multiple of the minimum fee. A busy network asks for up to 128. */
export const defaultFeeFactor = 8n;

/** The budget of a message, and the tokens of a new machine, as a multiple of the minimum fee. */
export const defaultBudgetFactor = 10_000n;

export const defaultHost = '127.0.0.1';
export const defaultPorts = {
  peers: 26_920,
  api: 26_922,
  metrics: 26_923,
  collections: 26_924,
} as const;

export const defaultConfigFile = 'config.toml';
