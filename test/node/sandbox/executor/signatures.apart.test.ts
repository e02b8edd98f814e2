// Goal: a sandbox process and a web page can both check a transaction's signatures, at the same price.
// Method: a small program asks for checks in a real child process, and in a thread without Node's modules.
import { expect, test, vi } from 'vitest';
import { signatureFuel } from '../../../../protocol/table/transact/signatures.ts';
import { answeringProgram } from '../../../fixtures/programs/transact.ts';
import { never, openSandbox } from '../../../support/execution/sandbox.ts';
import { signatureCases } from '../../../support/spec/signature-vectors.ts';
import { memoryTable } from '../../../support/tables/memory-table.ts';

const children = openSandbox();
const cases = signatureCases('a').filter(({ name }) =>
  /^an ordinary|^another|order, 1$/.test(name),
);

test.each(cases)('$kind: $name', async ({ kind, publicKey, signature, message, isValid }) => {
  const program = answeringProgram([JSON.stringify([kind, publicKey, signature, message])], '<$\n');
  const inChild = { executor: children.pool(), programPath: children.file(program), signal: never };
  const runIn = async (sandbox?: typeof inChild) => {
    const table = await memoryTable(program, new Map(), '/', { rules: 7, sandbox });
    return (await table.run([{ key: 'k', message: null }]))[0]!;
  };
  const native = await runIn(inChild);
  expect(native.outcome).toEqual(['done', isValid]);
  expect(Number(native.fuel) - signatureFuel[kind]).toBeGreaterThan(0);
  expect(Number(native.fuel) - signatureFuel[kind]).toBeLessThan(100_000);
  const spy = vi.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined);
  expect(await runIn().finally(() => spy.mockRestore())).toEqual(native);
});
