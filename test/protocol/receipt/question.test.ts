// Goal: an audit reports the job's program and input, trusts no program's name, and compares the
// reader's copies.
// Method: audit receipts of made-up modules, including one that uses the name of an example.

import { readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import { type AuditOptions, concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { identify } from '../../../protocol/receipt/job/question.ts';
import { packProgram, programManifest } from '../../../protocol/wasm/manifest.ts';
import { moduleMagic } from '../../../protocol/wasm/sections.ts';
import { packSource, programSource } from '../../../protocol/wasm/source.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { projectFiles } from '../../support/project-files.ts';
import { listInput, rendered, scene } from '../../support/receipt/scene.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('receipt', linesElsewhere('receipt', [[82, 83]]));

const named = (name: string, script: string): Uint8Array =>
  packProgram(packSource(moduleMagic, script), {
    ...{ abi: 1, name, version: '2.0.0', cut: { kind: 'lines' } },
  });
const impostor = named('mean', 'export const map=()=>42');
const { items, changes } = listInput(16);
const cids = items.map(blobCid);
const { audit, world, id } = scene({ seats: 4, program: { program: impostor }, job: changes });
const codeWith = (copies: AuditOptions) => concludeAudit(audit(undefined, copies), rendered).code;

test('every example program is recognized by its content, with its own name and version', () => {
  // A module whose name differs from its folder is a part for linking, not a program.
  const files = projectFiles('programs/jobs/*/*.wasm').filter(
    (file) => basename(file, '.wasm') === basename(dirname(file)),
  );
  expect(files.length).toBeGreaterThan(6);
  for (const file of files) {
    const bytes = readFileSync(join(packageRoot, file));
    const { name, version } = programManifest(bytes);
    const { id, bundled } = identify(bytes);
    expect(bundled, `protocol/receipt/job/question.ts needs ${id}`).toBe(`${name} ${version}`);
  }
});

test('a program that takes the name of an example is unknown', () => {
  expect(audit().question).toMatchObject({
    program: { bundled: null, name: 'mean', version: '2.0.0', comparison: null },
    parameters: utf8('{}'),
    input: { items: 16, comparison: null },
    timeMs: world.chains[world.record(id)!.ended!]!.header.timeMs,
  });
  expect(identify(utf8('no module'))).toMatchObject({ bundled: null, name: '' });
});

test("a supplied input must match the job's input item for item", () => {
  expect(codeWith({ input: { cids } })).toBeNull();
  for (const other of [cids.slice(1), cids.toReversed(), [...cids, cids[0]!], []])
    expect(codeWith({ input: { cids: other } })).toBe('AUDIT_OTHER_INPUT');
  expect(codeWith({ input: { refusal: 'it is no text' } })).toBe('AUDIT_OTHER_INPUT');
  const generated = scene({ seats: 4 }).audit(undefined, { input: { cids: [] } });
  expect(concludeAudit(generated, rendered)).toMatchObject({
    code: 'AUDIT_OTHER_INPUT',
    result: null,
  });
});

test('a supplied program must match byte for byte, and the same source is not enough', () => {
  expect(codeWith({ program: impostor })).toBeNull();
  expect(codeWith({ program: named('other', 'export const map=()=>42') })).toBe(
    'AUDIT_OTHER_BUILD',
  );
  for (const program of [named('mean', 'export const map=()=>43'), moduleMagic, new Uint8Array()])
    expect(codeWith({ program })).toBe('AUDIT_OTHER_PROGRAM');
});

test('a source of any size is read back, unless it would make the program too large', () => {
  for (const length of [0, 127, 20_000, 3_000_000]) {
    const text = 'ü'.repeat(length / 2);
    expect(programSource(packSource(moduleMagic, text))).toEqual({ text, isWhole: true });
  }
  expect(programSource(packSource(moduleMagic, 'x'.repeat(programBytesMax)))).toBeNull();
});

test('functions are found in data that is crafted to be slow to search', () => {
  const data = `${'a'.repeat(3_000_000)}\0function map(a){return a}\0`;
  const module = packSource(moduleMagic, data);
  // Rename the section so that it is ordinary data.
  module[moduleMagic.length + 6]! ^= 1;
  expect(programSource(module)).toEqual({ text: 'function map(a){return a}', isWhole: false });
});
