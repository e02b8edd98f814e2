/** What the proof of a row or the receipt of a transition shows, for people and for programs. */

import { hex } from '../../../protocol/brand.ts';
import { parseJson } from '../../../protocol/json.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { formatCid, isCid } from '../../../protocol/merkle/cid.ts';
import type { ProvedEntry } from '../../../protocol/receipt/state-audit.ts';
import type { ProvedOfTable } from '../../../protocol/receipt/table-audit.ts';
import { dateText } from './question.ts';

/** Its text can be a stranger's. */
export type TableFact = { readonly name: string; readonly text: string };

/** Seats that all lie can name any bytes as a root. */
const idText = (cid: Uint8Array): string => (isCid(cid) ? formatCid(cid) : hex(cid));
const counted = (count: number, word: string): string =>
  `${count.toLocaleString('en')} ${word}${count === 1 ? '' : 's'}`;

export function tableFacts(
  proved: ProvedOfTable,
  { height, timeMs }: ProvedEntry,
): readonly TableFact[] {
  const { name, owner } = proved.kind === 'row' ? proved.head : proved.record;
  const own =
    proved.kind === 'transition'
      ? transitionFacts(proved.record)
      : {
          version: `${proved.head.version}, root ${idText(proved.head.root)}`,
          key: JSON.stringify(proved.key),
          value: proved.value ?? 'none: the table has no such row',
          at: `height ${height}, ${dateText(timeMs)}; it says nothing about later versions`,
        };
  const all = { table: `${JSON.stringify(name)}, ${hex(proved.table)}`, owner: hex(owner), ...own };
  return Object.entries(all).map(([name, text]) => ({ name, text }));
}

function transitionFacts(record: TransitionRecord): Readonly<Record<string, string>> {
  const { writer, program, isEdit, batch, each, version, root, outcome, timeMs } = record;
  const asked = {
    writer: hex(writer),
    program: isEdit ? 'none: the owner wrote rows' : program === null ? 'none' : idText(program),
    ...(batch && { batch: `${idText(batch.cid)}, ${counted(batch.bytes, 'byte')}` }),
    ...(each !== null && { each }),
    began: dateText(timeMs),
    before: `version ${version}, root ${idText(root)}`,
  };
  if (outcome.kind === 'done')
    return {
      ...asked,
      after: `version ${version + 1}, root ${idText(outcome.root)}, ${counted(outcome.rows, 'row')}`,
      messages: `${record.messages.toLocaleString('en')} in ${counted(record.round, 'round')}, ${record.refused.toLocaleString('en')} refused`,
    };
  const { code, detail, key, line } = outcome.failure;
  const words = [
    code,
    detail,
    key !== null && `key ${JSON.stringify(key)}`,
    line !== null && `line ${line}`,
  ];
  return {
    ...asked,
    after: 'the same: the transition failed',
    failure: words.filter(Boolean).join(', '),
  };
}

/** Bytes are in hexadecimal, and content ids in their usual form. */
export function provedTableDocument(proved: ProvedOfTable): Readonly<Record<string, unknown>> {
  const plain = (_: string, value: unknown): unknown =>
    value instanceof Uint8Array ? idText(value) : typeof value === 'bigint' ? `${value}` : value;
  const { kind: _, ...fields } = JSON.parse(JSON.stringify(proved, plain));
  return proved.kind === 'row' ? { ...fields, value: jsonOf(proved.value) } : fields;
}

function jsonOf(text: string | null): unknown {
  return text === null ? null : parseJson(text);
}
