// Goal: requests for the logs of groups cause only a limited amount of work at a time.
// Method: call the reader with a journal that the test holds back, and the responder with large logs.
import { expect, test, vi } from 'vitest';
import { batchResponder, groupLogReader } from '../../../../node/validator/api/group-logs.ts';
import { logBytesMax } from '../../../../protocol/table/encoding/orders.ts';

test('reads count until they end, even if their requests are gone', async () => {
  const gate = Promise.withResolvers<Uint8Array>();
  const input = vi.fn(() => gate.promise);
  const readLog = groupLogReader(
    { tables: { journal: { input, next: () => undefined } } } as never,
    input,
  );
  const read = (number: number, { signal } = new AbortController()) =>
    readLog(new Uint8Array(32), number, Uint8Array.of(number), signal);
  for (let number = 0; number < 16; number++) {
    const request = new AbortController();
    const log = read(number, request);
    request.abort(new Error('gone'));
    await expect(log).rejects.toThrow('gone');
  }
  const shared = read(0);
  const further = read(16);
  gate.resolve(new Uint8Array(0));
  await expect(further).rejects.toMatchObject({ code: 'API_BUSY' });
  expect([await shared, input.mock.calls.length]).toEqual([null, 16]);
  expect(await read(17)).toBeNull();
});

test('only one large log at a time is compressed', async () => {
  const respond = batchResponder();
  const request = new Request('http://localhost/', { headers: { 'accept-encoding': 'gzip' } });
  const encodingOf = async (length: number) =>
    (await respond(new Uint8Array(length), request)).headers.get('content-encoding');
  const large = logBytesMax.plain + 1;
  expect(await Promise.all([large, large, 100].map(encodingOf))).toEqual(['gzip', null, 'gzip']);
  expect(await encodingOf(large)).toBe('gzip');
});
