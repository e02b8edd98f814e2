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

/** The meaning of each exit code, as shown in the help and the documentation. */
export const exitCodeMeanings: readonly (readonly [ExitCode, string])[] = [
  [0, 'done, verified'],
  [1, 'a problem on this computer, or a bug'],
  [2, 'usage or configuration'],
  [3, 'not found'],
  [4, 'refuted: a receipt, proof, law or checksum is invalid'],
  [5, 'cannot tell: evidence is missing or below your policy'],
  [6, 'network or timeout: try again'],
  [7, 'keys are locked, missing or refused'],
  [
    8,
    'a job or call failed or was refused because of its program, or would be; or a file proves a failure or refusal',
  ],
  [9, 'the job expired before it was final: submit it again'],
  [129, 'the terminal was closed'],
  [130, 'interrupted'],
  [141, 'the reader of the output closed the pipe'],
  [143, 'terminated'],
];
