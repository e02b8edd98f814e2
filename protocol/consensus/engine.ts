/**
 * BFT consensus over opaque blocks: Simplex, with Skip votes in place of dummy blocks.
 *
 * - A *view* is one attempt at a block, with one leader. Views are numbered from 1.
 * - Seats vote *Notar* for a block, *Skip* when the view times out, and *Final* once the block has a
 *   Notar certificate.
 * - A *certificate* is the signatures of a quorum, floor(2n/3) + 1 of n seats, on one vote.
 * - A block with a Final certificate is final, and so are its ancestors.
 *
 * The engine is a pure function: `step(state, input, rules)` returns the new state and the effects. The
 * host gives it the time, announces blocks, and reports which are valid. It must make a vote durable
 * before the vote leaves the machine.
 *
 * An input goes through `validate.ts` (validation), `tally.ts` (counting) and `vote-and-finalize.ts` (state
 * changes). `sign-vote.ts` signs all votes and asserts the safety rules: at most one Notar vote in a
 * view, never both Final and Skip, and no block that skips an open view.
 *
 * The rules and the safety argument are in spec/protocol/consensus.md.
 */
import { assert, mark, unreachable } from '../assert.ts';
import { hex, unhex } from '../bytes.ts';
import { type Digest, zeroDigest } from '../crypto/hash.ts';
import { parentOf, supportOf, withSkippedViews } from './chain.ts';
import { checkLog } from './error.ts';
import { mayHaveLostView } from './fence.ts';
import {
  type BlockRef,
  type Certificate,
  checkCertificate,
  type Vote,
  voteMessage,
} from './message.ts';
import { Versions } from './persistent-map.ts';
import { mayNotarize } from './sign-vote.ts';
import {
  type EngineInput,
  type EngineRules,
  type EngineState,
  ownVotes,
  recordOf,
  type Transition,
  withOwnVote,
  withRecord,
} from './state.ts';
import { count, emptyTally, isAdmissible, keep } from './tally.ts';
import { onAnnounced, onCertificate, onProposed, onValidated, onVote } from './validate.ts';
import { nextWake, rebased, skipDueAt, standstillInterval } from './view-timeout.ts';
import { castVote, type EngineDraft, follow, wantBlock } from './vote-and-finalize.ts';

export type {
  EngineEffect,
  EngineInput,
  EngineRules,
  EngineState,
  Line,
  Transition,
} from './state.ts';

/** What a host has stored on disk. */
export type Boot = {
  readonly now: number;
  /** The last final block, or genesis; it and its ancestors are valid and available. */
  readonly root: BlockRef;
  readonly finalCertificate: Certificate | null;
  /** Our own vote log: every vote we ever made durable for a view after the root's. */
  readonly signed: readonly Vote[];
  /** Every certificate that we relayed for the view of the root or a later view. */
  readonly certificates: readonly Certificate[];
  /** Headers of blocks after the root; each is validated again by an input. */
  readonly blocks: readonly BlockRef[];
};

/**
 * Starts, or restarts from stored data. Sends all signed votes again, and signs nothing that
 * conflicts with them.
 * @throws LogError if the stored votes break a rule, or belong to another seat
 */
export function start(rules: EngineRules, boot: Boot): Transition {
  assert(rules.viewTimeoutMs > 0, 'a view has time');
  assert(rules.standstillMs > rules.heartbeatMs, 'a pause between blocks is not a standstill');
  const { now, root } = boot;
  const draft: EngineDraft = { rules, now, state: rootState(rules, boot), effects: [], lines: [] };
  follow(draft, 'C30');
  for (const vote of boot.signed) if (vote.view > root.view) recall(draft, vote);
  for (const certificate of [...boot.certificates].sort((a, b) => a.view - b.view))
    onCertificate(draft, certificate);
  for (const block of boot.blocks) onAnnounced(draft, block);
  // Stored votes are not new, so they are sent once, all together.
  const { blocks: known, finalCertificate, views, own } = draft.state;
  const news = draft.effects.filter(
    (effect) =>
      effect.kind !== 'relay' && !(effect.kind === 'wanted' && known.has(hex(effect.block))),
  );
  draft.effects.splice(0, draft.effects.length, ...news);
  if (finalCertificate !== null || views.size > 1 || own.size > 0) repeat(draft);
  return finish(draft, false);
}

/**
 * Advances the engine by one input.
 *
 * Every input is handled in every state. The old state is not changed.
 * @see spec/protocol/consensus.md
 */
export function step(state: EngineState, input: EngineInput, rules: EngineRules): Transition {
  const { now } = input;
  const draft: EngineDraft = {
    rules,
    now,
    state: rebased(state, now, rules),
    effects: [],
    lines: [],
  };
  if (draft.state !== state) mark('C29');
  route(draft, input);
  return finish(draft, input.kind === 'tick');
}

function route(draft: EngineDraft, input: EngineInput): void {
  switch (input.kind) {
    case 'announced':
      onAnnounced(draft, input.block);
      break;
    case 'validated':
      onValidated(draft, input.id);
      break;
    case 'vote':
      onVote(draft, input.vote);
      break;
    case 'certificate':
      onCertificate(draft, input.certificate);
      break;
    case 'proposed':
      onProposed(draft, input.block);
      break;
    case 'busy':
      onBusy(draft, input.busy);
      break;
    case 'absent':
      follow(draft, 'C27');
      draft.state = {
        ...draft.state,
        absentView: draft.state.view,
        isAbsentDown: input.isDown ?? false,
      };
      break;
    case 'deferred':
      follow(draft, 'C27');
      draft.state = { ...draft.state, deferredUntil: input.until };
      break;
    case 'tick':
      break;
    default:
      unreachable(input);
  }
}

function onBusy(draft: EngineDraft, busy: boolean): void {
  follow(draft, 'C27');
  const { state, now } = draft;
  if (busy === (state.busySince !== null)) return;
  draft.state = { ...state, busySince: busy ? now : null };
}

/** Performs all actions that the new state requires. */
function finish(draft: EngineDraft, ticked: boolean): Transition {
  if (draft.state.repeatAt <= draft.now) standstill(draft);
  for (let view = 0; view !== draft.state.view; ) {
    view = draft.state.view;
    draft.state = withSkippedViews(draft.state);
    notarize(draft);
    skip(draft);
  }
  draft.state = withSkippedViews(draft.state);
  lead(draft);
  if (draft.lines.length === 0) follow(draft, 'C31');
  const at = nextWake(draft.state, draft.rules);
  assert(at > draft.now, 'what is due has been done');
  // A host's timer may fire early, so every tick schedules the next one.
  if (ticked || at !== draft.state.wakeAt) draft.effects.push({ kind: 'wake', at });
  if (at !== draft.state.wakeAt) draft.state = { ...draft.state, wakeAt: at };
  return { line: draft.lines[0]!, state: draft.state, effects: draft.effects };
}

function notarize(draft: EngineDraft): void {
  const { state, rules } = draft;
  const { view } = state;
  if (rules.self === null || ownVotes(state, view).notar !== null) return;
  const id = recordOf(state, view).blocks.find((block) => mayNotarize(state, view, block, rules));
  if (id === undefined) return;
  follow(draft, 'C21');
  castVote(draft, 'notar', view, unhex(id) as Digest);
}

function skip(draft: EngineDraft): void {
  const { state, rules, now, effects } = draft;
  const due = skipDueAt(state, rules);
  if (due === null || due > now) return;
  // Seats without the certificate that let us enter this view would not count our Skip vote.
  if (state.entry !== null) effects.push({ kind: 'relay', certificate: state.entry });
  follow(draft, 'C23');
  castVote(draft, 'skip', state.view, zeroDigest);
}

function lead(draft: EngineDraft): void {
  const { state, rules, effects } = draft;
  const { view, led } = state;
  if (rules.self === null || rules.leaderOf(view) !== rules.self) return;
  if (ownVotes(state, view).notar !== null || mayHaveLostView(rules, view)) return;
  const parent = parentOf(state);
  if (parent === null || (led?.view === view && led.parent === parent.id)) return;
  follow(draft, 'C24');
  draft.state = { ...state, led: { view, parent: parent.id } };
  effects.push({ kind: 'lead', view, parent, ...supportOf(state, parent) });
}

/** Handles a standstill: sends everything again, and requests missing blocks again. */
function standstill(draft: EngineDraft): void {
  follow(draft, 'C28');
  repeat(draft);
  const { root, finalCertificate, views } = draft.state;
  if (finalCertificate !== null) wantBlock(draft, finalCertificate.block, root.view);
  for (const [open, { tally }] of views.entries())
    if (open > root.view && tally.certificates.notar !== null)
      wantBlock(draft, tally.certificates.notar.block, open);
  const repeatAt = draft.now + standstillInterval(draft.state, draft.rules);
  draft.state = { ...draft.state, repeatAt };
}

function repeat(draft: EngineDraft): void {
  const { finalCertificate, root, views, own } = draft.state;
  const certificates: Certificate[] = finalCertificate === null ? [] : [finalCertificate];
  for (const view of [...views.keys()].sort((a, b) => a - b)) {
    const { notar, skip } = views.get(view)!.tally.certificates;
    if (view <= root.view) continue;
    if (notar !== null) certificates.push(notar);
    if (skip !== null) certificates.push(skip);
  }
  const votes = [...own.keys()]
    .sort((a, b) => a - b)
    .flatMap((view) => Object.values(own.get(view)!))
    .filter((vote) => vote !== null);
  draft.effects.push({ kind: 'repeat', votes, certificates });
}

/** The initial state, with only the last final block. */
function rootState(rules: EngineRules, boot: Boot): EngineState {
  const { now, root, finalCertificate } = boot;
  const notar = boot.certificates.find(
    ({ kind, view, block }) => kind === 'notar' && view === root.view && hex(block) === root.id,
  );
  let tally = emptyTally;
  for (const certificate of [notar, finalCertificate]) {
    if (certificate === undefined || certificate === null) continue;
    const isGood = checkCertificate(certificate, rules) === null;
    checkLog(isGood, 'a certificate of the last final block does not certify it');
    tally = keep(tally, certificate);
  }
  return {
    view: root.view + 1,
    enteredAt: now,
    entry: finalCertificate,
    busySince: null,
    absentView: null,
    isAbsentDown: false,
    deferredUntil: 0,
    root: { id: root.id, view: root.view },
    finalCertificate,
    repeatAt: now + rules.standstillMs,
    views: new Versions(new Map([[root.view, { tally, blocks: [root.id] }]])),
    blocks: new Versions(new Map([[root.id, { ref: root, validated: true }]])),
    own: new Versions(),
    skippedFrom: root.view + 1,
    led: null,
    wakeAt: null,
  };
}

/**
 * Restores one vote of our own log. Throws if the log breaks a rule, before anything is added to
 * it.
 * @throws LogError
 */
function recall(draft: EngineDraft, vote: Vote): void {
  const { rules } = draft;
  const { seat, view, kind } = vote;
  checkLog(
    seat === rules.self && vote.epoch === rules.epoch,
    `a vote of view ${view} belongs to another seat`,
  );
  const own = ownVotes(draft.state, view);
  checkLog(own[kind] === null, `the votes of view ${view} break VR1`);
  checkLog(kind !== 'final' || own.skip === null, `the votes of view ${view} break VR2`);
  checkLog(kind !== 'skip' || own.final === null, `the votes of view ${view} break VR2`);
  const message = voteMessage(rules.network, vote, seat);
  const isOurs = rules.verify(seat, message, vote.signature);
  checkLog(isOurs, `a vote of view ${view} is not signed with our key`);
  draft.state = withOwnVote(draft.state, vote);
  const { tally } = recordOf(draft.state, view);
  if (isAdmissible(tally, vote))
    draft.state = withRecord(draft.state, view, { tally: count(tally, vote) });
}
