/** Turns the symbolic statements and draws of the lane model into real ones. */
import { hash } from '../../protocol/crypto/hash.ts';
import { claimName, claimProof, nameCommit, type Statement } from '../../protocol/job/statement.ts';
import type { LaneRules, LaneState, Slot } from '../../protocol/lane/lane.ts';
import type { OrderedAt } from '../../protocol/lane/order.ts';
import { drawWave } from '../../protocol/lane/phases.ts';
import { claimOf, HiddenScene } from '../support/lane/scene.ts';

export type Commit = { readonly claim: string; readonly isProved: boolean };

/** The kind of an abstention is its class. `otherDraw` is an abstention with the wrong drawId. */
export type Kind =
  | 'commit'
  | 'name'
  | 'publish'
  | 'otherDraw'
  | 'timeout'
  | 'unavailable'
  | 'inadmissible'
  | 'lawless';
type Statements = {
  readonly [K in Kind]: Extract<Statement, { kind: K extends Statement['kind'] ? K : 'abstain' }>;
};

export const baseRules: LaneRules = new HiddenScene({ hasOneOrder: true, lanesMax: 1 }).rules;
export const anyDigest = hash('dev', 'any digest');
export const claimFor = (claim: string) => claimOf(claim === 'true' ? 0 : 1);

const drawIdOf = (wave: number): Uint8Array => hash('draw-id', wave);
const cache = new Map<string, Statements>();

/** Everything that a slot can state about one commit. Equal arguments return the same objects. */
export function statementsOf(
  { wave, seat }: Pick<Slot, 'wave' | 'seat'>,
  commit: Commit,
): Statements {
  const key = `${wave}/${seat}/${commit.claim}/${commit.isProved}`;
  const known = cache.get(key);
  if (known) return known;
  const { job, lane } = baseRules;
  const subject = { job, lane, wave, seat, drawId: drawIdOf(wave) };
  const claim = claimFor(commit.claim);
  const proof = commit.isProved ? claimProof(subject, claim) : anyDigest;
  const name = { ...subject, salt: anyDigest, name: claimName(job, lane, claim), proof };
  const statements: Statements = {
    commit: { kind: 'commit', ...subject, digest: nameCommit(name) },
    name: { kind: 'name', ...name },
    publish: { kind: 'publish', ...subject, claim, value: null },
    timeout: { kind: 'abstain', ...subject, class: 'timeout' },
    otherDraw: { kind: 'abstain', ...subject, drawId: drawIdOf(wave + 1), class: 'timeout' },
    unavailable: { kind: 'abstain', ...subject, class: 'unavailable' },
    inadmissible: { kind: 'abstain', ...subject, class: 'inadmissible' },
    lawless: { kind: 'abstain', ...subject, class: 'lawless' },
  };
  cache.set(key, statements);
  return statements;
}

/** Draws the next wave from the first `seats` seats of the order 0, 1, 2, and so on. */
export function draw(
  lane: LaneState,
  rules: LaneRules,
  seats: number,
  { height, timeMs }: OrderedAt,
): LaneState {
  const order = Array.from({ length: seats }, (_, seat) => seat);
  const drawId = drawIdOf(lane.waves.length);
  return drawWave(lane, rules, { base: height - 1, drawId, skippedViews: 0, order }, timeMs);
}
