/** The law of a program that encodes its items: decode(map(encode(x))) is map(x). */
import { mark } from '../../../../protocol/assert.ts';
import type { Stream } from '../../../../protocol/crypto/stream.ts';
import type { Origin } from '../../../program/laws.ts';
import type { OriginPool } from './generate.ts';
import { type ComputedValue, compared, ofCall } from './runner.ts';
import { type CheckWork, type Counterexample, Unrunnable } from './shrink.ts';

type Mapped = Extract<Origin, { readonly kind: 'item' | 'made' }>;

/** The check tries one encoding per `runsEach` statements, and at most `triedCountMax` encodings. */
const runsEach = 4;
const triedCountMax = 100_000;

/**
 * Tries the job's items and the generated items in turn, smallest first, each time with a new seed. A
 * failed encoding does not break the law, because a seat then maps the item unencoded.
 * @see spec/protocol/execution.md F57
 */
export async function tryEncodings(
  work: CheckWork,
  { places, pool, runs }: { places: readonly number[]; pool: OriginPool; runs: number },
  draw: Stream,
): Promise<Counterexample | null> {
  const { subject, bench, tally, bounds } = work;
  if (subject.program.exports.encodes !== true) return null;
  mark('F57');
  const made = (pool.groups.get('made') ?? []).filter((one) => one.kind === 'made');
  const origins: Mapped[] = [
    ...made
      .toSorted((a, b) => a.bytes.length - b.bytes.length)
      .slice(0, Math.ceil(runs / runsEach / 2)),
    ...places.map((index) => ({ kind: 'item', index }) as const),
  ];
  const count =
    origins.length === 0
      ? 0
      : Math.min(Math.max(origins.length, Math.ceil(runs / runsEach)), triedCountMax);
  let failed = 0;
  let fuelLeft = bounds.fuel / 2n;
  tally.tried.encoding = 0;
  for (let run = 0; run < count && fuelLeft > 0n; run++) {
    const origin = origins[run % origins.length]!;
    const plain = await bench.make(origin);
    const { decoded, fuel } = await encoded(work, origin, draw);
    fuelLeft -= fuel;
    if (decoded.kind === 'unrun') {
      tally.unrun += 1;
      throw new Unrunnable(decoded.reason);
    }
    if (decoded.kind === 'failed') failed += Number(plain.kind === 'value');
    const { kind } = compared(decoded, plain);
    if (decoded.kind === 'failed' || kind === 'dear' || kind === 'unrun') continue;
    tally.tried.encoding += 1;
    if (kind === 'held') continue;
    const statement = { law: 'encoding', operands: [origin], left: 0, right: 0 } as const;
    return { statement, left: decoded, right: plain };
  }
  if (failed > 0)
    tally.notTried.push(
      `${failed} encodings that failed: a validator maps such an item without noise`,
    );
  return null;
}

async function encoded(
  { subject, items, bounds }: CheckWork,
  origin: Mapped,
  draw: Stream,
): Promise<{ readonly decoded: ComputedValue; readonly fuel: bigint }> {
  const { executor, programPath, parameters, files, signal } = subject;
  const seed = Uint8Array.from({ length: 32 }, () => draw.below(256));
  const item =
    origin.kind === 'item'
      ? items.source(origin.index)
      : ({ kind: 'file', path: await files.write(origin.bytes) } as const);
  const outcome = (await executor.mapEncoded?.(
    programPath,
    { parameters, item, seed },
    signal,
    bounds.callFuel,
  )) ?? {
    ...({ kind: 'local', class: 'unavailable', reason: 'this executor cannot encode' } as const),
  };
  if (origin.kind === 'made' && item.kind === 'file') await files.remove(item.path);
  const isCounted =
    outcome.kind === 'ok' || (outcome.kind === 'failed' && outcome.class === 'out-of-fuel');
  return { decoded: ofCall(outcome), fuel: isCounted ? outcome.fuel : 0n };
}
