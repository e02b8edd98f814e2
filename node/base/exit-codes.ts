/** The exit codes of all commands. */

/** Stable: scripts rely on them. */
export const exitCodes = {
  done: 0,
  unexpected: 1,
  usage: 2,
  notFound: 3,
  refuted: 4,
  inconclusive: 5,
  network: 6,
  keys: 7,
  jobFailed: 8,
  jobExpired: 9,
  hungUp: 129,
  interrupted: 130,
  unread: 141,
  terminated: 143,
} as const;
export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];
