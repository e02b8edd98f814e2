// Goal: every dag-cbor body has a description that agrees with the codec that reads it, and an error about
// a malformed body names the field.
// Method: values made from the descriptions are given to the shapes, and to the routes of a real node.
import { encode } from 'cborg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { RouteDeclaration } from '../../../../node/api-schema/routes/declaration.ts';
import { routes } from '../../../../node/api-schema/routes/routes.ts';
import { cborType, problemSchema } from '../../../../node/api-schema/schemas.ts';
import type { App } from '../../../../node/validator/api/app.ts';
import { bodyFault, formOf } from '../../../../node/validator/api/body-fault.ts';
import { RulingError } from '../../../../node/validator/api/error.ts';
import type { AnwansiNode, Attester } from '../../../../node/validator/runtime/node-interface.ts';
import { bodiesPage } from '../../../../packaging/reference/http-bodies.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { CodecError } from '../../../../protocol/codec/error.ts';
import { type Shape, uint, type Wire } from '../../../../protocol/codec/schema.ts';
import { emptySize } from '../../../../protocol/ledger/legacy/tables.ts';
import { tableHeadCodec, tableKeys } from '../../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { mapUpdate } from '../../../../protocol/merkle/map.ts';
import { decodeStatementRequest } from '../../../../protocol/receipt/table/statement.ts';
import { ask, testApi } from '../../../support/nodes/api.ts';
import { createMachines, type Machines } from '../../../support/nodes/in-process.ts';

const cborRoutes = Object.values<RouteDeclaration>(routes).filter(({ body }) =>
  body?.types.includes(cborType),
);
const codecs = cborRoutes.flatMap(({ body }) => body!.codecs ?? []);

/** Values at the limits of a shape's description, and just beyond them. */
function samplesOf(shape: Shape<unknown>): { valid: Wire[]; invalid: Wire[] } {
  const form = formOf(shape);
  const sized = (min: number, max: number, make: (size: number) => Wire) => ({
    valid: [min, max].map(make),
    invalid: [min - 1, max + 1].filter((size) => size >= 0).map(make),
  });
  switch (form.kind) {
    case 'integer':
      return {
        valid: [form.min, form.max],
        invalid: [-1, typeof form.max === 'bigint' ? form.max + 1n : form.max + 1].concat(
          Number(form.min) - 1,
        ),
      };
    case 'bytes':
    case 'utf8':
      return sized(form.min, form.max, (size) => new Uint8Array(size));
    case 'text':
      return sized(0, form.max, (size) => '0'.repeat(size));
    case 'boolean':
      return { valid: [false, true], invalid: [0] };
    case 'enumeration':
      return sized(0, form.words.length - 1, (index) => index);
    case 'nullable':
      return { valid: [least(form.shape), null], invalid: samplesOf(form.shape).invalid };
    case 'list': {
      const entry = least(form.shape);
      return sized(form.min, form.max, (size) => Array(size).fill(entry));
    }
    case 'struct': {
      const valid = form.layouts.map((layout) => Object.values(layout).map(least));
      const shorter = valid[0]!.length > 0 ? [valid[0]!.slice(0, -1)] : [];
      return { valid, invalid: [...shorter, [...valid.at(-1)!, 0]] };
    }
    case 'union': {
      const valid = Object.values(form.variants).map((variant, kind) => [kind, least(variant)]);
      return { valid, invalid: [[valid.length, []]] };
    }
  }
}

const least = (shape: Shape<unknown>): Wire => samplesOf(shape).valid[0]!;

function shapesIn(shape: Shape<unknown>): Shape<unknown>[] {
  const form = formOf(shape);
  if ('shape' in form) return [shape, ...shapesIn(form.shape)];
  const layouts = 'layouts' in form ? form.layouts : 'variants' in form ? [form.variants] : [];
  return [shape, ...layouts.flatMap((layout) => Object.values(layout)).flatMap(shapesIn)];
}

function agreesWithForm(shape: Shape<unknown>): boolean {
  const accepts = (wire: Wire): boolean => {
    try {
      shape.read(wire, '');
      return true;
    } catch (error) {
      if (error instanceof CodecError) return false;
      throw error;
    }
  };
  const { valid, invalid } = samplesOf(shape);
  return valid.every(accepts) && !invalid.some(accepts);
}

describe('descriptions', () => {
  test('agree with what each shape of each body accepts', () => {
    const shapes = [...new Set(codecs.flatMap(({ shape }) => shapesIn(shape)))];
    expect(shapes.length).toBeGreaterThan(150);
    expect(shapes.filter((shape) => !agreesWithForm(shape)).map(formOf)).toEqual([]);
    for (const max of [8, 10])
      expect(agreesWithForm({ ...uint(9), form: formOf(uint(max)) })).toBe(false);
  });

  test('are required for every dag-cbor body, and name only fields that exist', () => {
    const route = routes.submitTransaction;
    const bare = { ...route, body: { types: [cborType], bytesMax: 1 } };
    expect(bodiesPage().match(/^### `POST/gm)).toHaveLength(cborRoutes.length);
    expect(() => bodiesPage([bare])).toThrow('Describe the body of POST /v1/transactions');
    expect(() => bodiesPage([{ ...route, path: '/v1/new' }])).toThrow('body of POST /v1/new');
    expect(() => bodiesPage(cborRoutes, { 'order.gone': '' })).toThrow('not exist: order.gone');
  });
});

describe('the routes', () => {
  const zeros = new Uint8Array(32);
  let machines: Machines;
  let app: App;

  beforeAll(async () => {
    machines = await createMachines(4);
    const [real] = (await machines.start([0])) as [AnwansiNode];
    // The route for witnesses looks up its table before it reads the body.
    const value = tableHeadCodec.encode({
      owner: zeros,
      name: 'bank',
      lossExponent: 9,
      adversary: 'max',
      program: null,
      writers: null,
      createdHeight: 1,
      version: 0,
      ...emptySize,
      deposit: 0n,
      transitions: 0,
      isDeleted: false,
    });
    const state = real.state();
    const map = mapUpdate(state.final.map, [{ key: tableKeys.head(zeros), value }]);
    // A node in this process has no attester. A real one begins by decoding the request like this.
    const attester = { collectStatement: decodeStatementRequest } as unknown as Attester;
    const node = { ...real, attester, state: () => ({ ...state, final: { ...state.final, map } }) };
    const directory = { publish: async () => 0, find: async () => null };
    ({ app } = testApi(
      { node, executor: machines.executor, scratch: machines.root },
      { directory },
    ));
  });
  afterAll(() => machines.remove());

  async function problem({ path }: RouteDeclaration, body: Uint8Array) {
    const url = path.replace('{address}', hex(zeros)).replace('{version}', '0');
    const headers = { 'content-type': cborType };
    const response = await ask(app, url, { method: 'POST', headers, body: new Uint8Array(body) });
    return problemSchema.parse(await response.json());
  }

  test.each(cborRoutes)('$path reads its body with the codecs that it declares', async (route) => {
    for (const codec of route.body!.codecs!) {
      const spy = vi.spyOn(codec, 'decode').mockImplementation(() => {
        throw new RulingError({ code: 'WAS_CALLED', status: 422 }, codec.name);
      });
      onTestFinished(() => spy.mockRestore());
      expect(await problem(route, encode(0))).toMatchObject({ detail: codec.name });
      spy.mockRestore();
    }
  });

  test.each(cborRoutes)('$path says what it expects in place of a map', async (route) => {
    const { status, code, detail } = await problem(route, encode({ name: 1 }));
    const isList = route === routes.putList;
    expect([status, code]).toEqual([400, isList ? 'API_MALFORMED' : 'CODEC_SHAPE']);
    expect(detail).toMatch(isList ? /expected .* content ids/ : /expected an array .* found a map/);
  });

  test('an error names the entry of a list that is not a content id', async () => {
    const { detail } = await problem(routes.putList, encode([blobCid(zeros), zeros]));
    expect(detail).toBe('body[1]: expected a content id of 36 bytes');
  });

  const order = [zeros, 1, zeros, 1, 8, new Uint8Array(36), null, 100];
  const signed = (change: unknown): Uint8Array =>
    encode([[zeros, zeros, 1, 1, 1, [[8, [change]]], 8], new Uint8Array(64)]);
  const at = 'signed transaction.transaction.actions[0].table.change';
  const fields = `${at}.order: expected an array of length 8 or 9 or 10 or 11 [table, tag, lines, fuel, rounds, program, expected, budget, fuelMax, entry, hints], but found an array of length`;

  test.each([
    ['a missing last field', [6, order.slice(0, -1)], 'SHAPE', `${fields} 7; missing: budget`],
    ['a missing inner field', [6, order.toSpliced(5, 1)], 'SHAPE', 'missing or wrong is program'],
    [
      'an unknown field',
      [6, [...order, 1, 0, Uint8Array.of(1), 0]],
      'SHAPE',
      'entries after hints are unknown',
    ],
    [
      'an unknown kind',
      [8, order],
      'SHAPE',
      '7 (convert), but found an array of length 2 whose kind is 8',
    ],
    [
      'text for bytes',
      [6, (order as unknown[]).with(2, 'abc')],
      'SHAPE',
      `${at}.order.lines: expected a byte string of 1 to 48,640 bytes, but found a text string of length 3`,
    ],
    [
      'a number out of range',
      [6, order.with(4, 9)],
      'RANGE',
      `${at}.order.rounds: expected an integer from 1 to 8, but found 9`,
    ],
    [
      'a wrong nullable field',
      [6, order.with(6, -1)],
      'RANGE',
      'order.expected: expected null or an integer from 0 to 2^48, but found -1',
    ],
  ])('an error names %s', async (_, change, code, detail) => {
    expect(await problem(routes.submitTransaction, signed(change))).toMatchObject({
      status: 400,
      code: `CODEC_${code}`,
      detail: expect.stringContaining(detail),
    });
  });

  test('bytes that are not CBOR get the fields of the body, and a valid body has no fault', async () => {
    const body = signed([6, order]);
    expect(await problem(routes.submitTransaction, body.subarray(0, -1))).toMatchObject({
      code: 'CODEC_MALFORMED',
      detail: expect.stringContaining('expected an array of length 2 [transaction, signature]'),
    });
    expect(bodyFault(routes.submitTransaction.body.codecs![0]!, body)).toBeNull();
  });
});
