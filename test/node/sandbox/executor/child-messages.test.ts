// Goal: a child's message about a local failure is reduced to one line of limited length without escape
// sequences, like its messages about a program.
// Method: outcomes that a compromised child could send.
import { expect, test } from 'vitest';
import { callOutcome, subtaskOutcomes } from '../../../../node/sandbox/executor/outcome.ts';
import type { TaskResult } from '../../../../node/sandbox/executor/task.ts';

const hostile = `\u001b]0;owned\u0007\n${'x'.repeat(1_000_000)}`;

const subtaskOutcome = (result: TaskResult) => subtaskOutcomes(result)[0]!;

test.each([callOutcome, subtaskOutcome])(
  '%o reduces the reason for a local failure to one safe line',
  (told) => {
    const outcome = told({ kind: 'local', class: 'killed', reason: hostile });
    const reason = outcome.kind === 'local' ? outcome.reason : '';
    expect(reason).toMatch(/^\]0;owned x+…$/);
    expect(reason.length).toBe(1_000);
    // A plain reason is left unchanged.
    const plain = { kind: 'local', class: 'killed', reason: 'cancelled' } as const;
    expect(told(plain)).toEqual(plain);
  },
);
