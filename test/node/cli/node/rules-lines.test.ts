// Goal: `node rules` says what is saved and what is pending, also about a node of an earlier release.
// Method: views of an epoch with one validator, before and after its upgrade and the switch.
import { expect, test } from 'vitest';
import { rulesLines } from '../../../../node/cli/node/rules-lines.ts';
import type { EpochView } from '../../../../node/client/http/http.ts';

function printed(version: number, latest: number, saved: number | null): string {
  const rules = { version, latest, own: null, ready: [], needed: 1, seats: 1, epoch: 0 };
  const epoch = { number: 0, own: 'a', seats: [{ key: 'a' }], rules } as unknown as EpochView;
  return rulesLines({ version, epoch }, saved).join('\n');
}

test('an agreement that the running node cannot use yet is reported as saved', () => {
  expect(printed(7, 7, 8)).toContain('is ready for rules 8 as soon as you upgrade it');
  expect(printed(7, 7, null)).not.toContain('rules 8');
});

test('nothing is pending after the switch', () => {
  expect(printed(7, 8, null)).toContain('the rules can change');
  for (const saved of [null, 8]) {
    expect(printed(8, 8, saved)).toContain('no switch is pending');
    expect(printed(8, 8, saved)).not.toContain('the rules can change');
  }
});
