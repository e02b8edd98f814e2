/** Detects that the process that started this one has ended. */

/** Resolves when the parent process ends, if it started this one with an IPC channel. */
export function orphaned(): Promise<void> {
  return new Promise((resolve) => {
    if (process.channel !== undefined) process.once('disconnect', () => resolve());
  });
}
