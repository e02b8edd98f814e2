// Goal: a packed and a signed payment stay within their budgets of fuel and of work in a validator's sandbox.
// Method: run an order of each kind as the sandbox does, on a newly built program, and count for each call.

import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { testSigner } from '../../../../node/authoring/test-signers.ts';
import { signRequest } from '../../../../node/client/requests/request.ts';
import { runInChild } from '../../../../node/sandbox/executor/child-transactions.ts';
import type { Memory } from '../../../../node/sandbox/executor/engine.ts';
import { renewalOf } from '../../../../node/sandbox/executor/instance-reset.ts';
import { type OpenedProgram, openProgram } from '../../../../node/sandbox/executor/program.ts';
import type { TaskHost } from '../../../../node/sandbox/executor/run-task.ts';
import type { FileRows } from '../../../../node/sandbox/executor/stored-rows.ts';
import {
  marksAt,
  marksExport,
  withWriteMarks,
} from '../../../../node/sandbox/executor/write-marks.ts';
import { assert } from '../../../../protocol/assert.ts';
import { canonicalText } from '../../../../protocol/table/row.ts';
import { budgets } from '../../../support/budgets.ts';
import { buildTableProgram } from '../../../support/tables/transactions.ts';

const source = `
import { isSigned, runSigned } from 'anwansi:requests';

function pay({ from, to, cents }, db, { key, refuse }) {
  if (db.get(key) !== null) return refuse('the id is used');
  const payer = db.get(from);
  const payee = db.get(to);
  if (cents > payer.cents) return refuse('not enough money');
  db.set(from, { cents: payer.cents - cents });
  db.set(to, { cents: payee.cents + cents });
  db.set(key, { from, to, cents });
  return payer.cents - cents;
}

export function transact(message, db, context) {
  if (!isSigned(message)) return pay(message, db, context);
  return runSigned(message, db, context, ({ body }) => pay(body, db, context));
}`;

const callCount = 16;
const scope = { table: 'ab'.repeat(32), createdMs: 1 };
const timeMs = 1_800_000_000_000;
const context = { ...scope, writer: 'cd'.repeat(32), owners: [], timeMs, separator: '/', rules: 7 };

let program: OpenedProgram;
beforeAll(async () => {
  program = openProgram(await buildTableProgram(source));
}, 60_000);

async function linesOf(kind: 'packed' | 'signed'): Promise<string[]> {
  const lines: string[] = [];
  for (let at = 0; at < callCount; at++) {
    const key = `t${at}`;
    const body = { from: `a${2 * at}`, to: `a${2 * at + 1}`, cents: 5 };
    const content = { key, body, deadlineMs: timeMs + 1, nonce: 'n' };
    const { message } =
      kind === 'packed' ? { message: body } : await signRequest(testSigner('ama'), scope, content);
    lines.push(canonicalText([key, at + 1, message]));
  }
  return lines;
}

function workOf(lines: readonly string[]) {
  const counts = { lookups: 0, restoredBytes: 0 };
  const rows: FileRows = {
    rows: (keys) => {
      counts.lookups += keys.length;
      return keys.map((key) => [key[0] === 'a' ? '{"cents":1000}' : 'null', 17]);
    },
    range: () => ({ lines: [], depth: 17 }),
    complete: (result) => result,
  };
  const renewal = renewalOf(withWriteMarks(program).module)!;
  const { keep } = renewal;
  const instances = new Set<object>();
  const keeping = vi.spyOn(renewal, 'keep').mockImplementation((instance) => {
    const marks = new Uint8Array(
      (instance.exports[marksExport] as Memory).buffer,
      marksAt,
      2 ** 14,
    );
    counts.restoredBytes += 256 * marks.reduce((sum, mark) => sum + mark, 0);
    instances.add(instance);
    return keep(instance);
  });
  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => void vi.restoreAllMocks());
  const task = {
    context: JSON.stringify(context).slice(1, -1),
    lines,
    fuel: 2n ** 26n,
    limit: 2n ** 33n,
    separator: '/',
    checksSignatures: true,
    appliesUpdates: true,
    spare: { fuel: 0n, bytes: 0 },
  };
  const host = { programAt: () => program, step: () => {} } as unknown as TaskHost;
  const sent = { kind: 'transact', programPath: '', task, explains: false, rows: null } as const;
  const ended = runInChild(sent, host, rows);
  assert(ended.kind === 'transacted' && ended.result.end === 'done', 'the order runs');
  expect(ended.result.outcomes.filter((outcome) => outcome.includes('995'))).toHaveLength(
    callCount,
  );
  // Each message has run once, in the one instance that marks its writes.
  expect([keeping.mock.calls.length, instances.size]).toEqual([callCount, 1]);
  const all = { ...counts, fuel: Number(ended.result.used.fuel), parses: parse.mock.calls.length };
  return Object.entries(all).map(([name, sum]) => [name, sum / callCount] as const);
}

test.each(['packed', 'signed'] as const)('a %s payment stays within its budgets', async (kind) => {
  const budget: Readonly<Record<string, number>> = budgets.sandboxCall[kind];
  const work = workOf(await linesOf(kind));
  expect(work.filter(([name, count]) => count > budget[name]!)).toEqual([]);
});
