/** Logs and counts the sandboxes of a node or a worker that die or are stuck. */
import type { SandboxFailure } from '../../sandbox/executor/process.ts';

export type SandboxFailures = {
  readonly counts: Readonly<Record<SandboxFailure['kind'], number>>;
  readonly report: (failure: SandboxFailure) => void;
};

const messages = {
  died: 'a sandbox has died, and is replaced; if this repeats, check whether memory is short',
  stuck: 'a sandbox is stuck, so its job may miss its deadline',
} as const;

export function sandboxFailures(log: {
  readonly warn: (facts: object, message: string) => void;
}): SandboxFailures {
  const counts = { died: 0, stuck: 0 };
  return {
    counts,
    report: ({ kind, reason }) => {
      counts[kind] += 1;
      log.warn({ reason }, messages[kind]);
    },
  };
}
