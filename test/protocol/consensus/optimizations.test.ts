// Goal: the engine's optimizations do not change its behavior: versions of a map act like plain maps,
// and the cached parent search finds the same block as a search through all views.
// Method: test properties over random histories against a plain map and a plain search.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { hex } from '../../../protocol/bytes.ts';
import {
  follows,
  parentOf,
  supportOf,
  withPossibleParent,
} from '../../../protocol/consensus/chain.ts';
import { step } from '../../../protocol/consensus/engine.ts';
import { certificateId } from '../../../protocol/consensus/message.ts';
import { Versions } from '../../../protocol/consensus/persistent-map.ts';
import {
  certificateOf,
  type EngineInput,
  type EngineState,
} from '../../../protocol/consensus/state.ts';
import {
  blockOf,
  finalOf,
  genesis,
  notarOf,
  only,
  rulesOf,
  seatOf,
  skipOf,
} from '../../simulation/engine/seat.ts';

describe('versions of a map', () => {
  test('each match a plain map, in whatever order they are read', () => {
    const move = fc.record({
      from: fc.nat(40),
      key: fc.nat(5),
      value: fc.nat(99),
      read: fc.nat(40),
    });
    fc.assert(
      fc.property(fc.array(move, { maxLength: 40 }), (moves) => {
        const plain: ReadonlyMap<number, number>[] = [new Map()];
        const versions = [new Versions<number, number>()];
        for (const { from, key, value, read } of moves) {
          const before = from % versions.length;
          versions.push(versions[before]!.with(key, value));
          plain.push(new Map(plain[before]!).set(key, value));
          const at = read % versions.length;
          expect(new Map(versions[at]!.entries())).toEqual(plain[at]);
        }
        for (const [at, version] of versions.entries()) {
          expect(version.size).toBe(plain[at]!.size);
          expect([...version.keys()].sort()).toEqual([...plain[at]!.keys()].sort());
          for (let key = 0; key <= 5; key++) {
            expect(version.get(key)).toBe(plain[at]!.get(key));
            expect(version.has(key)).toBe(plain[at]!.has(key));
          }
        }
      }),
    );
  });

  test('can be read at both ends of a long chain', () => {
    const versions = [new Versions<number, number>()];
    for (let key = 0; key < 20_000; key++) versions.push(versions.at(-1)!.with(key % 7, key));
    expect(versions[0]!.size).toBe(0);
    expect(versions.at(-1)!.get(6)).toBe(19_998);
    expect(versions[8]!.get(0)).toBe(7);
  });
});

/** The uncached search: through all views, from the current one down. */
function searched(state: EngineState): string | null {
  for (let view = state.view - 1; view >= state.root.view; view--) {
    const notar = certificateOf(state, 'notar', view);
    const id = view === state.root.view ? state.root.id : notar && hex(notar.block);
    if (id !== null && state.blocks.get(id)?.validated) return id;
    if (certificateOf(state, 'skip', view) === null) return null;
  }
  return null;
}

function skippedBetween(state: EngineState, low: number, high: number): boolean {
  for (let view = low + 1; view < high; view++)
    if (certificateOf(state, 'skip', view) === null) return false;
  return true;
}

describe('the search for a parent', () => {
  const views = 6;
  const chain = [blockOf(1)];
  for (let view = 2; view <= views; view++)
    chain.push(blockOf(view, chain[(view * 5) % (view - 1)]));
  const kinds = ['skip', 'skip', 'skip', 'notar', 'announced', 'validated', 'final'];
  const input = fc.record({
    kind: fc.constantFrom(...kinds),
    place: fc.nat(views - 1),
  });
  type Move = { readonly kind: string; readonly place: number };
  const inputOf = ({ kind, place }: Move): EngineInput => {
    const block = chain[place]!;
    const now = 0;
    if (kind === 'announced') return { kind, now, block };
    if (kind === 'validated') return { kind, now, id: block.id };
    const certificate =
      kind === 'skip' ? skipOf(block.view) : kind === 'notar' ? notarOf(block) : finalOf(block);
    return { kind: 'certificate', now, certificate };
  };
  /** Compares the cached search with the plain one. Counts the parents found beyond skipped views. */
  const compare = (spoil: (state: EngineState) => EngineState): number => {
    let beyond = 0;
    fc.assert(
      fc.property(
        fc.constantFrom(0, 2, null),
        fc.array(input, { maxLength: 60, minLength: 10 }),
        (self, moves) => {
          let state = seatOf(rulesOf(self)).state();
          for (const move of moves) {
            state = spoil(step(state, inputOf(move), rulesOf(self)).state);
            const parent = parentOf(state);
            expect(parent?.id ?? null).toBe(searched(state));
            if (parent !== null && parent.view < state.view - 1) beyond += 1;
            for (const block of chain) {
              const { parentView, view } = block;
              const isSupported =
                parentView === state.root.view
                  ? block.parent === state.root.id
                  : hex(certificateOf(state, 'notar', parentView)?.block ?? new Uint8Array()) ===
                    block.parent;
              const expected =
                parentView >= state.root.view &&
                isSupported &&
                skippedBetween(state, parentView, view);
              expect(follows(state, block)).toBe(expected);
            }
          }
        },
      ),
      { numRuns: 300, seed: 7 },
    );
    return beyond;
  };

  test('finds the same parent as a search through all views', () => {
    expect(compare((state) => state)).toBeGreaterThan(100);
  });

  test('fails if a view that got a block is still cached as empty', () => {
    expect(() => compare((state) => ({ ...state, skippedFrom: state.root.view + 1 }))).toThrow();
    expect(withPossibleParent(seatOf(rulesOf(null)).state(), 0).skippedFrom).toBe(1);
  });

  test('gives a leader the most recent Skips, up to the limit of a proposal', () => {
    const seat = seatOf(rulesOf(0));
    for (let view = 1; view < 2_000; view++) seat.certify(skipOf(view));
    const told = only(seat.certify(skipOf(2_000)), 'lead');
    expect(told).toEqual([]);
    const [lead] = only(
      [2_001, 2_002, 2_003].flatMap((view) => seat.certify(skipOf(view))),
      'lead',
    );
    expect(lead).toMatchObject({ view: 2_004, parent: { id: genesis.id } });
    expect(lead!.skips.map(({ view }) => view)).toEqual(
      Array.from({ length: 1_024 }, (_, place) => 980 + place),
    );
    expect(supportOf(seat.state(), genesis).skips).toEqual(lead!.skips);
    expect(certificateId(lead!.skips[0]!)).toEqual(certificateId(skipOf(980)));
  });
});
