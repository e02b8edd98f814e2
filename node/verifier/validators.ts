/** Says which validators vouch for a verified file, by the names in the reader's trust file. */
import { hex, sameBytes } from '../../protocol/bytes.ts';
import { genesisCodec } from '../../protocol/ledger/genesis.ts';
import { seatSetsOf } from '../../protocol/receipt/handover.ts';
import type { Trust } from '../../protocol/receipt/trust/trust.ts';
import { quotedName, validatorText } from '../base/text.ts';
import type { Fact, SignedPiece } from './evidence.ts';
import { capitalized } from './text.ts';

/** `name` is null if the trust file has none for the key. */
export type NamedValidator = {
  readonly key: string;
  readonly name: string | null;
  readonly url: string;
};

export type VouchingValidators = {
  /** `computed in parts`: not all of them computed every part. `signed`: the file has no job. */
  readonly role: 'computed' | 'computed in parts' | 'signed';
  readonly list: readonly NamedValidator[];
  /** The number of validators that could have taken part. */
  readonly total: number;
};

/** Maximum number of names in the text. The JSON document lists all of them. */
const shownCountMax = 12;

/** The validators of a part, by seat: for a job, those that it was drawn from. */
export function validatorsOf(
  { history, computed }: Pick<SignedPiece, 'history' | 'computed'>,
  trust: Trust | null,
): readonly NamedValidator[] {
  const accepted = trust?.kind === 'checkpoint' ? trust.names : undefined;
  const names = new Map(accepted?.map((one) => [one.key, one]));
  const sets = seatSetsOf(genesisCodec.decode(history.genesis).seats, history.handovers ?? []);
  const wanted = computed?.seatSet ?? history.final.seatSetHash;
  return sets
    .find(({ digest }) => sameBytes(digest, wanted))!
    .seats.map(({ publicKey }) => hex(publicKey))
    .map((key) => names.get(key) ?? { key, name: null, url: '' });
}

/** Null if the trust file has no names. The parts must be verified. */
export function vouchingValidators(
  parts: readonly SignedPiece[],
  trust: Trust | null,
): VouchingValidators | null {
  if (trust?.kind !== 'checkpoint' || !trust.names?.length) return null;
  const { role, list, eligible } = participation(parts, trust);
  return { role, list, total: eligible.size };
}

/** Who vouches for verified parts, and the keys of all validators that could have. */
export function participation(
  parts: readonly SignedPiece[],
  trust: Trust | null,
): Omit<VouchingValidators, 'total'> & { readonly eligible: ReadonlySet<string> } {
  const jobs = parts.filter(({ computed }) => computed !== undefined);
  const eligible = new Set<string>();
  const groups = (jobs.length > 0 ? jobs : parts).flatMap((part) => {
    const validators = validatorsOf(part, trust);
    for (const { key } of validators) eligible.add(key);
    const seats = part.computed?.agreed ?? [part.history.votes.map(({ seat }) => seat)];
    return seats.map((group) => [...new Set(group)].map((seat) => validators[seat]!));
  });
  const list = [...new Map(groups.flat().map((one) => [one.key, one])).values()];
  const isShared = groups.some((group) => group.length < list.length);
  const role = jobs.length === 0 ? 'signed' : isShared ? 'computed in parts' : 'computed';
  return { role, list, eligible };
}

export function validatorsFact({ role, list, total }: VouchingValidators): Fact {
  const named = list.flatMap(({ name, ...rest }) => (name === null ? [] : [{ ...rest, name }]));
  const shown = named
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en'))
    .slice(0, shownCountMax);
  const unnamed = list.length - named.length;
  const who = new Intl.ListFormat('en-GB').format([
    ...shown.map(({ name }) => quotedName(name)),
    ...(named.length > shown.length ? [`${named.length - shown.length} more`] : []),
    ...(unnamed > 0 ? [`${unnamed} that your trust file does not name`] : []),
  ]);
  const share = `${list.length} of the ${total} validators`;
  const text =
    named.length > 0 ? `${who}, ${share}` : `${share}, which your trust file does not name`;
  return {
    name: 'validators',
    text: `${capitalized(role)} by ${text}`,
    details: shown.map(validatorText),
    doubtful: unnamed > 0,
  };
}
