/** What the table of codes says about one code. */
import type { exitCodes } from './exit-codes.ts';

/** `exit` names the exit code of a command that fails with this error; null if no command does. */
export type CodeRow = readonly [
  meaning: string,
  cause: string,
  remedy: string,
  exit: keyof typeof exitCodes | null,
];
