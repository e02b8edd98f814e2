/** The errors that keep an operator's node from starting. */
import { type DetailOf, messageOf, ProtocolError } from '../../../protocol/errors.ts';

const messages = {
  CONFIG_UNREADABLE: (detail: { file: string; reason: string }) =>
    `${detail.file} cannot be read: ${detail.reason}`,
  CONFIG_SYNTAX: (detail: { file: string; line: number; column: number; reason: string }) =>
    `${detail.file}, line ${detail.line}, column ${detail.column}: ${detail.reason}`,
  CONFIG_UNKNOWN_KEY: (detail: { file: string; key: string; meant: string | null }) => {
    const meant = detail.meant === null ? '' : `; did you mean ${detail.meant}?`;
    return `${detail.file}: there is no setting ${detail.key}${meant}`;
  },
  CONFIG_VALUE: (detail: { key: string; origin: string; reason: string }) =>
    `${detail.key} (${detail.origin}): ${detail.reason}`,
  DIRECTORY_UNSAFE: (detail: { path: string; reason: string }) =>
    `${detail.path} is not safe for locks: ${detail.reason}`,
  KEY_MISSING: (detail: { file: string; madeBy?: string }) =>
    `there is no key ${detail.file}; make one with: anwansi ${detail.madeBy ?? 'node init'}`,
  KEY_MALFORMED: (detail: { file: string; reason: string }) =>
    `${detail.file} holds no key: ${detail.reason}`,
  KEY_MODE: (detail: { path: string; mode: string; wanted: string }) =>
    `others may read or change ${detail.path} (mode ${detail.mode}); ` +
    `to fix this, run: chmod ${detail.wanted} '${detail.path}'`,
  KEY_LOCKED: (detail: { processId: number | null; directory: string | null }) => {
    const { processId, directory } = detail;
    const holder = processId === null ? 'another process' : `process ${processId}`;
    const elsewhere = processId === null ? ', perhaps in another container,' : '';
    const where = directory === null ? elsewhere : `, on ${directory},`;
    return `${holder}${where} is already running with this key; stop it first`;
  },
  KEY_NOT_SEATED: (detail: { publicKey: string; network: string }) =>
    `the key ${detail.publicKey} holds no seat in network ${detail.network}`,
  NODE_UNCLEAN_STOP: (detail: { file: string }) =>
    `this computer has restarted without stopping the node, so macOS may have lost its latest votes; run \`anwansi node restore\`, or if the power did not fail, delete ${detail.file}`,
  SEAT_OFFER_UNUSABLE: (detail: { file: string; reason: string }) =>
    `${detail.file} is not a usable offer: ${detail.reason}`,
  NETWORK_RULES_UNSUPPORTED: (detail: {
    from: number;
    to: number;
    possible: readonly number[];
  }) => {
    const { from, to, possible } = detail;
    if (from === to) return `this network has run rules ${to} since its start`;
    if (possible.length === 0)
      return `this software has no upgrade for a running network of protocol version ${from}`;
    return `with this software a network that began with rules ${from} can change to rules ${possible.join(' or ')}, not to ${to}`;
  },
  VALIDATOR_FILE_MALFORMED: (detail: { file: string; reason: string }) =>
    `${detail.file} is not a valid validator.json file: ${detail.reason}`,
  VALIDATOR_POSSESSION: (detail: { name: string }) =>
    `${detail.name} does not prove that its keys belong together`,
  VALIDATOR_DUPLICATE: (detail: { name: string; other: string }) =>
    `${detail.name} shares a key with ${detail.other}; each validator needs its own keys`,
  GENESIS_NOT_FOUND: (detail: { file: string; given: boolean }) =>
    detail.given
      ? `there is no genesis file ${detail.file}`
      : `no network is chosen yet, because there is no ${detail.file}; name its genesis: anwansi node start --genesis FILE`,
  GENESIS_MALFORMED: (detail: { file: string; reason: string }) =>
    `${detail.file} is not a valid genesis file: ${detail.reason}`,
  GENESIS_VERSION: (detail: { file: string; found: number; expected: number }) =>
    `${detail.file} uses protocol version ${detail.found}; ` +
    `this software supports version ${detail.expected}`,
  GENESIS_OTHER_NETWORK: (detail: { directory: string; found: string; expected: string }) =>
    `${detail.directory} belongs to network ${detail.found}, not to ${detail.expected}; ` +
    'use a separate data directory for each network',
  GENESIS_SEATS: (detail: { seats: number; min: number; max: number }) =>
    `a network has ${detail.min} to ${detail.max} seats, not ${detail.seats}`,
  GENESIS_ACCOUNT: (detail: { account: string; reason: string }) =>
    `account ${detail.account}: ${detail.reason}`,
  GENESIS_PARAMETERS: (detail: { reason: string }) => detail.reason,
  TRUST_MALFORMED: (detail: { file: string; reason: string }) =>
    `${detail.file} cannot be used: ${detail.reason}; replace it with your backup or a recent ` +
    'trust file of this network. If you delete it instead, the node trusts the genesis alone',
  DEV_SEAT_ENDED: (detail: { seat: number; exitCode: number; reason: string }) =>
    `the validator of seat ${detail.seat} did not start: ${detail.reason}`,
  DEV_START_TIMEOUT: (detail: { ms: number }) =>
    `the validators were not ready within ${detail.ms / 1_000} s`,
  DEV_OTHER_NETWORK: (detail: { file: string; found: number; wanted: number }) => {
    if (detail.found === detail.wanted)
      return `${detail.file} is not from a development network: it does not use the development keys`;
    return (
      `${detail.file} is for a network with ${detail.found} seats, but a development network ` +
      `of ${detail.wanted} was requested`
    );
  },
  NODE_STOP_TIMEOUT: (detail: { part: string; ms: number }) =>
    `${detail.part} did not stop within ${detail.ms} ms`,
};

export type OperatorErrorDetail = DetailOf<typeof messages>;

/** An error that the operator can correct: a file, a key, a setting, another process. */
export class OperatorError extends ProtocolError<OperatorErrorDetail> {
  constructor(detail: OperatorErrorDetail, cause?: unknown) {
    super(detail, messageOf(messages, detail), cause === undefined ? undefined : { cause });
  }
}
