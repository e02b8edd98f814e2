// Goal: the scope `read` gets only a definition, and asking again does not make a node check a program again.
// Method: the routes of tables on a state with one head. A second read of the program returns bytes of the
// opposite kind, which no real store does, so the answer shows whether the node has looked at them.
import { expect, test } from 'vitest';
import { cidView } from '../../../../node/api-schema/table-views.ts';
import { definitionSection } from '../../../../node/program/definition-mark.ts';
import { guardedApp } from '../../../../node/validator/api/app.ts';
import type { ApiDeps } from '../../../../node/validator/api/dependencies.ts';
import { tableRoutes } from '../../../../node/validator/api/tables.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { emptySize } from '../../../../protocol/ledger/legacy/tables.ts';
import { tableHeadCodec, tableKeys } from '../../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { emptyMap, mapUpdate } from '../../../../protocol/merkle/map.ts';
import { transactExport } from '../../../../protocol/wasm/abi.ts';
import { ask } from '../../../support/nodes/api.ts';

const sized = (bytes: Iterable<number>): number[] => [[...bytes].length, ...bytes];
/** A module with one empty function, which it exports as the entry point of transactions. */
const plain = Uint8Array.from([
  ...[...utf8('\0asm'), 1, 0, 0, 0],
  ...[1, ...sized([1, 0x60, 0, 0])],
  ...[3, ...sized([1, 0])],
  ...[7, ...sized([1, ...sized(utf8(transactExport.name)), 0, 0])],
  ...[10, ...sized([1, ...sized([0, 0x0b])])],
]);
const mark = [0, ...sized([...sized(utf8(definitionSection)), ...utf8('1')])];
const definition = Uint8Array.from([...plain, ...mark]);

const table = new Uint8Array(32);
const headOf = (program: Uint8Array) =>
  tableHeadCodec.encode({
    owner: table,
    name: 'bank',
    lossExponent: 9,
    adversary: 'max',
    program,
    writers: null,
    createdHeight: 1,
    version: 0,
    ...emptySize,
    deposit: 0n,
    transitions: 0,
    isDeleted: false,
  });

test.each([
  ['a definition', 200, [definition, plain]],
  ['another program', 404, [plain, definition]],
])('%s is checked once, and gets status %i each time', async (_, status, reads) => {
  const cid = blobCid(reads[0]!);
  const map = mapUpdate(emptyMap, [{ key: tableKeys.head(table), value: headOf(cid) }]);
  const node = { state: () => ({ final: { map } }), tables: { read: async () => reads.shift() } };
  const options = { token: 'the-token-of-the-operator', openToRead: true, allowedHosts: [] };
  const app = guardedApp(options, () => {}, tableRoutes({ node } as unknown as ApiDeps));
  const path = `/v1/tables/${hex(table)}/definition/${cidView(cid)}`;
  expect((await ask(app, path)).status).toBe(status);
  expect((await ask(app, path)).status).toBe(status);
});
