// Goal: an error about missing or wrong parameters says so first, and points to where the program's
// parameters are documented. An item count is reported as the program returned it.
// Method: pass possible executor responses to the functions that count items, and check the code
// catalog.
import { expect, test } from 'vitest';
import { codeEntry } from '../../../../node/base/codes.ts';
import { flagOf } from '../../../../node/cli/frame/command.ts';
import { submitJob } from '../../../../node/client/jobs/submit.ts';
import { countItems } from '../../../../node/program/count-items.ts';
import { bytes, never } from '../../../support/execution/sandbox.ts';

const counted = (outcome: object, parameters: string) =>
  countItems({
    executor: { count: async () => outcome } as never,
    ...{ programPath: '', parameters: bytes(parameters), signal: never },
  });
const trapped = { kind: 'failed', class: 'trap', reason: 'anw_count trapped' };
const items = (count: bigint) => {
  const value = new Uint8Array(8);
  new DataView(value.buffer).setBigInt64(0, count);
  return { kind: 'ok', value };
};

test('a failed item count says that --params was not given', async () => {
  await expect(counted(trapped, '')).rejects.toMatchObject({
    code: 'COUNT_FAILED',
    message: expect.stringMatching(
      /^the program could not generate items without --params: anw_count trapped$/,
    ),
  });
  await expect(counted(trapped, '{"a":1}')).rejects.toThrow(/from these parameters: anw_count/);
  expect(codeEntry('COUNT_FAILED')?.remedy).toMatch(/^Give it valid parameters .* anw_count\.$/);
});

test('an invalid item count is reported as a signed number', async () => {
  await expect(counted(items(-5n), '')).rejects.toThrow(
    'the program generates -5 items, expected 1 to',
  );
  await expect(counted(items(0n), '')).rejects.toThrow('generates 0 items');
  await expect(counted(items(2n ** 40n), '')).rejects.toThrow('generates 1099511627776 items');
  expect(await counted(items(5n), '')).toBe(5);
});

test('an error about rejected parameters says where to find the expected ones', async () => {
  const refusal = async (name: string, bundled: boolean, parameters: string) => {
    const program = { name, bundled, bytes: bytes(''), exports: { generates: true }, manifest: {} };
    const options = { program: { ...program, manifest: { cut: { kind: 'whole' } } }, parameters };
    const gateway = { putBlob: async () => bytes(''), file: async () => '' };
    const reason = 'anw_count refused these parameters';
    const executor = { count: async () => ({ ...trapped, class: 'bad-value', reason }) };
    const session = { gateway, executor, signal: never, option: flagOf };
    const full = { ...options, input: null };
    return submitJob(full as never, session as never).then(
      () => ({ message: '', detail: { hint: '' } }),
      (error: unknown) => error as { message: string; detail: { hint: string } },
    );
  };
  const theirs = await refusal('primes', true, '[]');
  expect(theirs.message).toMatch(/^--params: anw_count refused/);
  expect(theirs.detail.hint).toContain(
    'docs/reference/example-programs.md says what primes expects',
  );
  const own = await refusal('collatz', false, '');
  expect(own.message).toMatch(/^no --params was given: anw_count refused/);
  expect(own.detail.hint).toContain('ask the author of collatz what it expects');
  expect(own.detail.hint).not.toContain('docs/reference/example-programs.md');
});

test('the remedy for malformed parameters shows the quotes', () => {
  const { remedy } = codeEntry('PARAMETERS_NOT_JSON')!;
  expect(remedy).toContain('double quotes for names');
  expect(remedy).toContain(`'{"top":3}'`);
});
