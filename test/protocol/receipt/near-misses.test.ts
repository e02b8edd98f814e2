// Goal: the auditor distinguishes a header or a program from one that differs in a single respect.
// Method: give each check a case that only it can reject, and the nearest case that passes.
import { expect, test } from 'vitest';
import { type InputForm, packForm } from '../../../protocol/input/form.ts';
import { whyImpossible } from '../../../protocol/receipt/chain-time.ts';
import { compareProgram } from '../../../protocol/receipt/job/question.ts';
import { type CutRule, packProgram } from '../../../protocol/wasm/manifest.ts';
import { moduleMagic } from '../../../protocol/wasm/sections.ts';
import { packSource } from '../../../protocol/wasm/source.ts';
import { acts, changing, join, nextEpoch, order } from '../../support/ledger/changing-world.ts';
import { auditOf, resigned } from '../../support/receipt/state-proof-scene.ts';

test('a final header must name the latest seat set, even if those seats signed it', () => {
  const world = changing();
  const { seatSetHash: first } = world.tip.header;
  order(world, acts(world, 7, join(world, 7)));
  nextEpoch(world);
  nextEpoch(world);
  expect(auditOf(world, resigned(world, {})).verdict).toBe('verified');
  expect(auditOf(world, resigned(world, { seatSetHash: first })).code).toBe('AUDIT_FINAL_HEADER');
});

test('no chain has more epochs than blocks, however much time has passed', () => {
  const { genesis: plain } = changing();
  // Time alone would allow this only if a block can span more than an epoch.
  const genesis = { ...plain, parameters: { ...plain.parameters, stepMaxMs: 2 * plain.epochMs! } };
  const [height, timeMs] = [3, genesis.timeMs + 4 * genesis.epochMs!];
  expect(whyImpossible({ height, timeMs, epoch: 3 }, genesis)).toBe(null);
  expect(whyImpossible({ height, timeMs, epoch: 4 }, genesis)).toMatch('claims epoch 4');
});

test('the same source with a different cut or input form is a different program', () => {
  const build = (name: string, cut: CutRule, form: InputForm): Uint8Array => {
    const module = packForm(packSource(moduleMagic, 'export const map=()=>42'), form);
    return packProgram(module, { abi: 1, name, version: '1', cut });
  };
  const lines = { kind: 'lines' } as const;
  const compared = (copy: Uint8Array) => compareProgram(build('one', lines, lines), copy).code;
  expect(compared(build('another', lines, lines))).toBe('AUDIT_OTHER_BUILD');
  expect(compared(build('one', { kind: 'fixed', bytes: 8 }, lines))).toBe('AUDIT_OTHER_PROGRAM');
  expect(compared(build('one', lines, { kind: 'table' }))).toBe('AUDIT_OTHER_PROGRAM');
});
