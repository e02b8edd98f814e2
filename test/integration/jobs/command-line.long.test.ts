// Goal: on SIGINT or SIGTERM, a run exits with that signal's code, stops its children and leaves
// nothing behind.
// Method: run the real command line in an empty directory, and signal it during an endless job.
import { test } from 'vitest';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { expectLeavesNothing } from '../../support/cli/interrupted-run.ts';

test.each([
  ['SIGINT', 130],
  ['SIGTERM', 143],
] as const)(
  'on %s, exits with %i, stops its children and leaves nothing behind',
  async (signal, code) => {
    const place = newPlace();
    try {
      await expectLeavesNothing(place, signal, code);
    } finally {
      place.remove();
    }
  },
);
