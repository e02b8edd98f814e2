// Goal: a cleanup that hangs does not keep the remaining cleanups from running.
// Method: a command that registers three cleanups, with a fake clock.
import { afterEach, expect, test, vi } from 'vitest';
import { defineCommand } from '../../../../node/cli/frame/command.ts';
import { runWords } from '../../../support/cli/command-line.ts';

afterEach(() => vi.useRealTimers());

test('runs the remaining cleanups once when earlier ones hang', async () => {
  vi.useFakeTimers();
  const started: string[] = [];
  const command = defineCommand({
    name: 'work',
    summary: 'Registers cleanups.',
    examples: [],
    run: async ({ onExit }) => {
      onExit(() => void started.push('third'));
      for (const name of ['second', 'first'])
        onExit(() => {
          started.push(name);
          return new Promise(() => {});
        });
      return undefined;
    },
  });
  const ended = runWords([command], ['work']);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(started).toEqual(['first']);
  await vi.advanceTimersByTimeAsync(10_000);
  const { exitCode, err } = await ended;
  expect(started).toEqual(['first', 'second', 'third']);
  expect(exitCode).toBe(0);
  expect(err).toContain('cleaning up took too long');
});
