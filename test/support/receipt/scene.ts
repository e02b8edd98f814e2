/** Sets up a ledger on which one job has ended, with its receipt and a function that audits it. */

import { utf8 } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { type Job, jobId } from '../../../protocol/job/job.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import {
  type Audit,
  type AuditOptions,
  auditReceipt,
} from '../../../protocol/receipt/job/audit.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { checkpointOf, devPolicy, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import {
  fakeWorld,
  hiddenWorld,
  type LedgerWorld,
  type SeatRole,
  smallProgram,
  type WorldProgram,
} from '../ledger/world.ts';
import { specLines } from '../spec/lines.ts';

/** What an executor reports for a successful fold. */
export const rendered = { fold: { kind: 'rendered', result: utf8('42') } } as const;

export type Scene = {
  readonly seats: number;
  readonly roles?: Readonly<Record<number, SeatRole>>;
  readonly program?: Partial<WorldProgram>;
  readonly job?: Partial<Job>;
  readonly skip?: number;
  /** The number of blocks before the job is ordered. */
  readonly before?: number;
  /** The version of the rules. Default: the default rules. */
  readonly version?: number;
  /** Creates the world. The default uses fake keys, which are faster. */
  readonly network?: (seats: number) => LedgerWorld;
};

/** A world in which one job has ended, with a few blocks on top. */
export function scene({
  seats,
  roles = {},
  program = {},
  job = {},
  skip = 0,
  before = 3,
  version = defaultRules,
  network = (count) => fakeWorld(count, 1, { version }),
}: Scene): {
  readonly world: LedgerWorld;
  readonly id: Uint8Array;
  readonly bytes: Uint8Array;
  readonly trust: Trust;
  readonly audit: (trust?: Trust | null, options?: AuditOptions) => Audit;
} {
  const world = network(seats);
  for (const [seat, role] of Object.entries(roles)) world.roles.set(Number(seat), role);
  for (let height = 0; height < before; height++) world.block();
  const [id] = world.run([world.job({ ...smallProgram, ...program }, job)], { skip });
  for (let height = 0; height < 3; height++) world.block();
  const bytes = receiptCodec.encode(issueReceipt(world.pieces(id!)));
  const trust = checkpointOf(world.genesis, devPolicy);
  const audit = (given: Trust | null = trust, options: AuditOptions = {}): Audit =>
    auditReceipt(bytes, given, { suite: world.keys.suite, ...options });
  return { world, id: id!, bytes, trust, audit };
}

/** A one-lane job under rules 2, in whose first draw `silent` seats are silent. */
export function redrawnScene({
  silent,
  world = hiddenWorld(64, 1, { version: 2 }),
  ...job
}: { readonly silent: number | 'all'; readonly world?: LedgerWorld } & Partial<Job>): {
  readonly bytes: Uint8Array;
  readonly audit: (policyLoss: string) => Audit;
} {
  const signed = world.job(smallProgram, { subtasks: 1, adversary: '1/5', ...job });
  const id = jobId(signed.job);
  world.block([{ kind: 'job', signed }]);
  world.block();
  const { slots } = laneEntry(new StateCursor(world.tip.map), id, 0).existing();
  for (const { seat } of silent === 'all' ? slots : slots.slice(0, silent))
    world.roles.set(seat, 'silent');
  for (let height = 0; height < 400 && world.record(id)!.ended === null; height++)
    world.block(world.due().map((one) => ({ kind: 'statement', signed: one })));
  const bytes = receiptCodec.encode(issueReceipt(world.pieces(id)));
  const trustAt = (loss: string) => checkpointOf(world.genesis, { ...devPolicy, loss });
  return {
    bytes,
    audit: (loss) => auditReceipt(bytes, trustAt(loss), { suite: world.keys.suite }),
  };
}

/** The checks of an audit with their statuses, in one line. */
export const statuses = ({ findings }: Audit): string =>
  findings.map(({ check, status }) => `${check} ${status}`).join(', ');

/** The code of the error that a function throws. */
export const codeOf = (act: () => unknown): string => {
  try {
    act();
  } catch (error) {
    if (error instanceof ProtocolError) return error.code;
    throw error;
  }
  return 'nothing';
};

/** Items of a list input, as bytes, and the job's description of them. */
export function listInput(count: number): {
  readonly items: readonly Uint8Array[];
  readonly changes: Pick<Job, 'input' | 'cut'>;
} {
  const items = Array.from({ length: count }, (_, item) => utf8(`item ${item}\n`));
  const root = listRoot(items.map(blobCid));
  return { items, changes: { input: { kind: 'list', root, items: count }, cut: 'lines' } };
}

/** For each test file, the lines of the receipt spec that it covers and that the other files need not. */
export const receiptLines: Readonly<
  Record<
    | 'audit'
    | 'reading'
    | 'forgery'
    | 'state'
    | 'hidden'
    | 'epochs'
    | 'renewal'
    | 'signers'
    | 'redrawn'
    | 'question'
    | 'bundle',
    readonly string[]
  >
> = {
  audit: lines(
    19,
    21,
    24,
    26,
    29,
    36,
    37,
    38,
    40,
    42,
    43,
    44,
    45,
    46,
    47,
    50,
    51,
    52,
    53,
    54,
    57,
    69,
  ),
  reading: lines(1, 2, 4, 5, 6, 8, 9, 10, 12, 14, 39, 48),
  forgery: lines(13, 16, 18, 20, 22, 23, 25, 27, 28, 30, 31, 32, 33, 34, 35, 49, 58),
  hidden: lines(70, 71, 72),
  epochs: lines(73, 74),
  renewal: lines(75, 76, 77, 78, 96, 97),
  signers: lines(79, 80, 108, 109),
  redrawn: lines(81),
  question: lines(82, 83),
  bundle: lines(90, 91, 92, 93, 94, 95),
  state: lines(59, 60, 61, 62, 63, 64, 65, 66, 67, 68),
};

function lines(...numbers: readonly number[]): readonly string[] {
  return numbers.map((number) => `V${number}`);
}

/** The lines that a test file leaves to others, because they are listed under another file. */
export function elsewhere(own: keyof typeof receiptLines): Readonly<Record<string, string>> {
  const others = specLines('receipt').flatMap((line) => {
    const [file] = Object.entries(receiptLines).find(([, listed]) => listed.includes(line)) ?? [];
    return file === undefined || file === own ? [] : [[line, `receipt tests: ${file}`] as const];
  });
  return Object.fromEntries(others);
}
