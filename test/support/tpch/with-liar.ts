/** Tests TPC-H at scale 0.1 through the command, on four processes of which one reports wrong results. */
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hex } from '../../../protocol/bytes.ts';
import { genesisCodec } from '../../../protocol/ledger/genesis.ts';
import { anwansi, documentOf, newPlace } from '../cli/anwansi-process.ts';
import { startProcess, type TestProcess } from '../fleet/nats.ts';
import { type Fleet, startFleet } from '../nodes/process-network.ts';
import { generateTpch, lacksTpch, rowDifference, type TpchQuery, tpchTables } from './tpch.ts';

const lyingSeat = 3;

export function testWithLiar(numbers: readonly number[]): void {
  // These tests need TPCH_PYTHON.
  describe.skipIf(lacksTpch)('TPC-H at scale 0.1 with a lying seat', { timeout: 600_000 }, () => {
    const verdictsOfLiar = new Set<string>();
    let place: ReturnType<typeof newPlace>;
    let queries: readonly TpchQuery[];
    let network: Fleet;
    let liar: TestProcess;

    beforeAll(async () => {
      place = newPlace();
      queries = await generateTpch(0.1, place.directory);
      network = await startFleet(4, { started: [0, 1, 2] });
      const words = [
        join(import.meta.dirname, '../nodes/lying-seat.ts'),
        hex(genesisCodec.encode(network.layout.genesis)),
        `${lyingSeat}`,
        join(place.directory, 'liar'),
        ...network.machines.slice(0, lyingSeat).map(({ address }) => address),
      ];
      liar = startProcess(process.execPath, words, place.directory);
      await liar.says('ready liar');
    }, 300_000);
    afterAll(async () => {
      await liar?.kill();
      await network?.remove();
      place.remove();
    });

    test.each(numbers)('query %i equals DuckDB, and its receipt verifies', async (number) => {
      const query = queries[number - 1]!;
      const tables = Object.entries(tpchTables(query, place.directory)).flatMap(([name, path]) => [
        '--table',
        `${name}=${path}`,
      ]);
      const options = ['--api', network.client(0).url, '--receipt', 'receipt', '--json'];
      const ended = await anwansi(['sql', query.original, ...tables, ...options], { place });
      expect(ended.exitCode, ended.err).toBe(0);
      const { rows, work } = documentOf(ended).data;
      expect(rowDifference(rows, query.rows)).toBeNull();
      for (const { seat, verdict } of work.seats)
        if (seat === lyingSeat) verdictsOfLiar.add(verdict);
      const verified = await anwansi(['verify', 'receipt', '--trust', 'dev'], { place });
      expect(verified.exitCode, verified.err).toBe(0);
    });

    test('the lying seat took part, and was outvoted', () => {
      expect([...verdictsOfLiar]).toContain('dissenting');
      expect([...verdictsOfLiar]).not.toContain('agreed');
    });
  });
}
