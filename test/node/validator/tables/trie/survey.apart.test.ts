// Goal: a node gives up a patch only if K + 1 holders of every bucket claim the head, and a bucket only if
// all its holders do.
// Method: the real survey in virtual time, with four seats whose claims are scripted.
import { expect, onTestFinished, test, vi } from 'vitest';
import { holdersOfIndex } from '../../../../../node/validator/tables/trie/reader.ts';
import { answerTrieRequest } from '../../../../../node/validator/tables/trie/requests.ts';
import { startTrieSurveyor } from '../../../../../node/validator/tables/trie/survey.ts';
import { hex } from '../../../../../protocol/bytes.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import { StateCursor } from '../../../../../protocol/ledger/state.ts';
import { featuresOf } from '../../../../../protocol/versions.ts';
import { TableHistory, loneTable as table } from '../../../../support/tables/lone-keeper.ts';
import { TableWorld } from '../../../../support/tables/world.ts';

const world = new TableWorld();
const history = new TableHistory();
history.change([['a', 1]]);
const { head, map: quietMap } = history;
history.setScan(null);
const scanningMap = history.map;
const holders = holdersOfIndex({ ...head, table }, world.rules)[0]!;

/** The answers of the three holders of bucket 0. All seats have the other buckets, unless they are silent. */
test.each([
  ['has has has', { settles: true, releases: true }],
  ['ahead has has', { settles: true, releases: true }],
  ['has has lacks', { settles: true, releases: false }],
  ['has silent has', { settles: true, releases: false }],
  ['ahead lacks lacks', { settles: false, releases: false }],
  ['has behind lacks', { settles: false, releases: false }],
  ['has has replaced', { settles: false, releases: false }],
  ['has has has during a scan of these seats', { settles: true, releases: true }],
  ['has has has during a scan of earlier seats', { settles: true, releases: false }],
])('the holders answer: %s', async (words, expected) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const stopped = new AbortController();
  onTestFinished(() => {
    stopped.abort();
    vi.useRealTimers();
    vi.restoreAllMocks();
  });
  let rules = { ...world.rules, features: featuresOf(8) };
  const map = words.includes('scan') ? scanningMap : quietMap;
  const seatSetHash = words.includes('earlier') ? hash('dev', 'earlier seats') : rules.seatSet;
  vi.spyOn(StateCursor.prototype, 'job').mockReturnValue({ plan: { seatSetHash } } as never);
  const ask = async (key: string, body: Uint8Array) => {
    const seat = rules.seats.findIndex(({ publicKey }) => hex(publicKey) === key);
    const word = words.split(' ')[holders.indexOf(seat)];
    if (word === 'replaced') rules = { ...rules, seatSet: hash('dev', 'next seats', words) };
    const version = head.version + (word === 'ahead' ? 1_000 : word === 'behind' ? -1 : 0);
    const claim = async () => ({
      version,
      buckets: new Array(64).fill(true).with(0, word !== 'lacks'),
    });
    return word === 'silent' ? null : answerTrieRequest({ claim } as never, body);
  };
  const settle = vi.fn();
  const release = vi.fn();
  const failed = vi.fn();
  const versions = { get: () => null, copies: new Array(64).fill(null).with(0, {}), release };
  const surveyor = startTrieSurveyor({
    store: { flush: async () => {} },
    keeper: { versionsOf: async () => versions, share: () => [] },
    pageStore: { settle },
    keys: world.keys.seat(0),
    final: () => ({ chain: { ...world.tip, map }, rules }),
    ask,
    failed,
    signal: stopped.signal,
  } as never);
  surveyor.look(table);
  // The survey begins after three seconds. Only a seat that is behind makes it last.
  await vi.advanceTimersByTimeAsync(words.includes('behind') ? 6_000 : 3_001);
  expect(failed).not.toHaveBeenCalled();
  expect({
    settles: settle.mock.calls.length > 0,
    releases: release.mock.calls.length > 0,
  }).toEqual(expected);
});
