/** Prints when seats join and leave, for `node status` and the commands that change seats. */

import { readinessTexts } from '../../api-schema/readiness-text.ts';
import type { BondView } from '../../api-schema/schemas.ts';
import { spanText } from '../../base/text.ts';
import type { EpochSeat, EpochView } from '../../client/http/http.ts';
import { table } from '../frame/output.ts';
import { shortened } from './connect.ts';

type Turn = NonNullable<EpochSeat['joins']>;

/**
 * Maximum number of seats listed in full. Above it, only this node's seat and those that are joining
 * or leaving are listed.
 */
const listedCountMax = 32;

/** Formats the time of a change: `with epoch 14, in about 3 min (12:30:05Z)`. */
export function turnText({ epoch, time }: Turn, now = Date.now()): string {
  if (epoch === null || time === null) return 'once another seat joins';
  const ms = Date.parse(time) - now;
  const day = ms > 12 * 3_600_000 ? `${time.slice(0, 10)} ` : '';
  const inText = ms > 0 ? `in about ${spanText(ms)} ` : 'any moment ';
  return `with epoch ${epoch}, ${inText}(${day}${time.slice(11, 19)}Z)`;
}

/** Describes when a bond is returned; null if its seat is not leaving. */
export function returnText({ returns }: BondView): string | null {
  if (returns === null) return null;
  if (returns.epoch !== null) return `back ${turnText(returns)}`;
  return 'back two epochs after the seat ends; another seat must join first';
}

/** Formats a bond: `1000 for seat 2f…, which has left: back with epoch 14, …`. */
export function bondText(bond: BondView): string {
  const states = {
    joining: ', which is joining',
    staked: '',
    leaving: ', which is leaving',
    held: ', which has left',
  };
  const back = returnText(bond) ?? 'at stake until it leaves';
  return `${bond.tokens} for seat ${shortened(bond.key)}${states[bond.state]}: ${back}`;
}

/** Formats the epoch section of a node's status. Empty if the network's seats never change. */
export function epochLines(view: EpochView): readonly string[] {
  const { number, ends, seats, stake, own } = view;
  if (ends === null) return [];
  const end = turnText({ epoch: number + 1, time: ends }).replace(/^.*?, /, '');
  const { text } = ownState(view);
  const risk =
    BigInt(stake.tokens) === 0n
      ? 'some have no bond (normal for founding validators), so you rely on their operators’ honesty'
      : `together they have at least ${stake.tokens} tokens at stake`;
  const listed = seats.filter(
    ({ key, joins, leaves }) =>
      seats.length <= listedCountMax || key === own || joins !== null || leaves !== null,
  );
  const rows = listed.map(({ seat, key, owner, bond, joins, leaves }) => [
    seat === null ? '' : String(seat),
    `${shortened(key)}${key === own ? ' (this node)' : ''}`,
    owner === null ? '' : owner === key ? 'its own key' : shortened(owner),
    bond,
    [
      ...(view.motions?.expelled.includes(key) ? ['expelled'] : []),
      ...(joins === null ? [] : [`votes ${turnText(joins)}`]),
      ...(leaves === null ? [] : [`ends ${turnText(leaves)}`]),
    ].join('; '),
  ]);
  return [
    `epoch     ${number}, the next one begins ${end}`,
    ...readinessTexts(view).map((line) => `ready     ${line}`),
    `this node ${text}`,
    `stake     forging a result takes ${stake.seats} colluding validators; ${risk}`,
    ...admissionLines(view),
    ...motionLines(view),
    '',
    table([['seat', 'key', 'owner', 'bond', 'changes'], ...rows]),
  ];
}

/** Counts the seats that have admitted a key, and how many more must. Null if anyone can join. */
export function admissionOf({ admissions }: EpochView, key: string) {
  if (admissions === undefined) return null;
  const { needed, keys } = admissions;
  const seats = keys.find((one) => one.key === key)?.seats ?? 0;
  const text = `admitted by ${seats} of the ${needed} seats that it needs`;
  return { seats, needed, missing: Math.max(0, needed - seats), text };
}

function admissionLines(view: EpochView): readonly string[] {
  if (view.admissions === undefined) return [];
  const { needed, keys } = view.admissions;
  const listed = keys.toSorted((a, b) => b.seats - a.seats).slice(0, listedCountMax);
  return [
    `newcomers join once ${needed} seats have admitted them with \`anwansi node admit KEY\``,
    ...listed.map(({ key, seats }) => `          ${key} is admitted by ${seats}`),
  ];
}

function motionLines({ motions }: EpochView): readonly string[] {
  if (motions === undefined) return [];
  const { needed, requireAdmission, expel } = motions;
  return [
    { seats: requireAdmission, command: 'require-admission' },
    ...expel.map(({ keys, seats }) => ({ seats, command: `expel ${keys[0]}` })),
  ]
    .filter(({ seats }) => seats > 0)
    .sort((a, b) => b.seats - a.seats)
    .slice(0, listedCountMax)
    .map(({ seats, command }) => `votes     ${seats} of ${needed} for \`anwansi node ${command}\``);
}

/** Describes the current role of the node's key, and any upcoming change. */
export function ownState(view: EpochView): {
  readonly state: 'observer' | 'unseated' | 'joining' | 'voting' | 'leaving';
  readonly text: string;
} {
  const { seats, own } = view;
  if (own === null) return { state: 'observer', text: 'observes, and signs nothing' };
  const mine = seats.find(({ key }) => key === own);
  if (view.motions?.expelled.includes(own))
    return {
      state: mine === undefined ? 'unseated' : 'leaving',
      text: 'was expelled by a vote of the validators',
    };
  const admission = admissionOf(view, own);
  // Nothing shows that such a node wants a seat. An admission could never be withdrawn.
  if (mine === undefined && !admission?.seats)
    return {
      state: 'unseated',
      text: 'observes: its key has no seat, and a guest needs none. For new validators, see “Join” in the manual',
    };
  if (mine === undefined && admission?.missing)
    return {
      state: 'unseated',
      text: `observes: its key is ${admission.text}. Ask the other operators to run: anwansi node admit ${own}`,
    };
  if (mine === undefined)
    return {
      state: 'unseated',
      text: 'observes: its key has no seat. To request one, run: anwansi node join',
    };
  const { seat, joins, leaves } = mine;
  if (seat === null && joins !== null)
    return { state: 'joining', text: `observes, and votes ${turnText(joins)}` };
  if (leaves === null) return { state: 'voting', text: `votes with seat ${seat}` };
  const until = `its seat ends ${turnText(leaves)}`;
  return {
    state: 'leaving',
    text: `votes with seat ${seat}; ${until}. Keep it running until then`,
  };
}
