/** Tests a machine's program against the real ledger code, in memory and without blocks or seats. */
import { readFile } from 'node:fs/promises';
import { fees } from '../../contracts-sim/fees.ts';
import { utf8 } from '../../protocol/bytes.ts';
import { hash } from '../../protocol/crypto/hash.ts';
import { jobId } from '../../protocol/job/job.ts';
import { genesisChain, ledgerRules } from '../../protocol/ledger/chain.ts';
import { drawRandom, sendAnswers } from '../../protocol/ledger/machines/answers.ts';
import { failComputation } from '../../protocol/ledger/machines/compute.ts';
import {
  changeMachine,
  type MachineLedger,
  machineLedger,
} from '../../protocol/ledger/machines/store.ts';
import { applyLane, laneInput, planTurn } from '../../protocol/ledger/machines/turns.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { dequeue } from '../../protocol/ledger/tasks/queue.ts';
import type { SharedTask } from '../../protocol/ledger/tasks/store.ts';
import { taskJob } from '../../protocol/ledger/tasks/task.ts';
import { behind, blockWeightMax } from '../../protocol/ledger/weight.ts';
import { Unexpected } from '../../protocol/machine/json.ts';
import { runSharedLane } from '../../protocol/machine/shared-lane.ts';
import { emptyUpdate, jsonValue } from '../../protocol/machine/value.ts';
import { blobCid, formatCid } from '../../protocol/merkle/blob.ts';
import { devGenesis } from '../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { nativeSuite } from '../base/crypto.ts';
import { savedText } from '../base/saved-text.ts';
import { dataOf, endpointOf, MachineError, noticeOf, replyTo } from '../program/machine.ts';
import { sentJson, typedValue } from '../program/machine-json.ts';
import type { SandboxedProgram } from '../program/program.ts';
import { localAccount } from './local-account.ts';
import { beginLocalBlock } from './local-block.ts';
import type { Case } from './project.ts';
import { differenceText, type TestedCase } from './test-case.ts';

/** The machine's starting balance, and the budget of each message, in tokens. */
const tokens = 2_000n;
/** Fixed, so that `random` gives the same answers in every run. */
const beacon = hash('dev', 'machine test');

/**
 * Sends each input line, `[@NAME] [$TOKENS] METHOD [JSON]` or `+SECONDS`, and compares the answers
 * with the expected ones.
 */
export async function testMachine(
  sandboxed: SandboxedProgram,
  { name, inputPath, expected }: Case,
): Promise<TestedCase> {
  const passed = { name, state: 'passed', fault: null, tried: [], differing: null } as const;
  const failed = (fault: string): TestedCase => ({ ...passed, state: 'failed', fault });
  if (inputPath === null || expected === null)
    return failed(`a machine test needs both tests/${name}.input and tests/${name}.expected`);
  const lines = linesOf(await readFile(inputPath));
  const wantedLines = linesOf(expected);
  if (lines === null || wantedLines === null)
    return failed(
      `tests/${name}.${lines === null ? 'input' : 'expected'} is not UTF-8 or UTF-16: save it as UTF-8`,
    );
  const world = await openWorld(sandboxed);
  const answers: string[] = [];
  for (const line of lines) {
    const [, to = 'machine', brought = 0, method = '', json] =
      /^(?:@(\S+)\s+)?(?:\$(\d+)\s+)?(\S+)\s*(.*)/s.exec(line)!;
    try {
      if (/^\+\d{1,6}$/.test(line)) world.pass(1_000 * Number(line));
      else await world.send(to, method, lineValue(json), BigInt(brought));
      answers.push(...(await world.settle()));
    } catch (error) {
      if (error instanceof SyntaxError || error instanceof Unexpected)
        return failed(`${line}: ${error.message}`);
      if (!(error instanceof MachineError)) throw error;
      if (error.code === 'TURN_FAILED') return { ...failed(error.message), state: 'unrun' };
      answers.push(`${error.code}: ${error.message}`);
    }
  }
  const wanted = wantedLines.join('\n');
  const found = answers.join('\n');
  if (wanted === found) return passed;
  const differing = { expected: utf8(wanted), found: utf8(found) };
  return { ...failed(differenceText(differing.expected, differing.found)), differing };
}

/**
 * A value that cannot be sent is an error in the test, not an answer.
 * @throws SyntaxError
 */
function lineValue(json: string | undefined): unknown {
  try {
    return typedValue(json || 'null');
  } catch (cause) {
    throw new SyntaxError((cause as Error).message, { cause });
  }
}

/** The non-empty lines of a text file saved by any editor; null if the bytes are not text. */
function linesOf(bytes: Uint8Array): readonly string[] | null {
  const lines = savedText(bytes)?.split('\n');
  return lines?.map((line) => line.trim()).filter((line) => line !== '') ?? null;
}

/** Runs a machine's waiting messages as a lane of their own, at the price of one seat. */
async function runTurnOf(
  machine: Uint8Array,
  ledger: MachineLedger,
  { executor, programPath, signal }: SandboxedProgram,
): Promise<void> {
  const { cursor, price, timeMs } = ledger;
  beginLocalBlock(ledger, beacon, { height: 0, timeMs, beacon });
  const planned = planTurn(ledger, machine, blockWeightMax);
  if (planned === null) return;
  const job = taskJob(ledger, { program: planned.turn.program, ...planned.terms });
  const turns = [{ ...planned.turn, tokens: cursor.tokens(machine) }];
  const task: SharedTask = { kind: 'shared', job, turns, timeMs, rate: price };
  changeMachine(ledger, machine, { turn: jobId(job) });
  const steps = runSharedLane(laneInput(ledger, task, price));
  let next = steps.next();
  while (!next.done) {
    const { input, fuel } = next.value;
    const outcome = await executor.render(programPath, new Uint8Array(0), input, fuel, signal);
    if (outcome.kind === 'local') throw new MachineError('TURN_FAILED', outcome.reason);
    next = steps.next(outcome);
  }
  applyLane(ledger, { task, result: next.value, weight: 0 }, 'JOB_SETTLED');
}

/** A world at time 0 with one account, which holds `machine`, `machine.admin` and the endpoint `me`. */
async function openWorld(sandboxed: SandboxedProgram) {
  const genesis = devGenesis({ seats: 4, nonce: beacon, timeMs: 0, version: defaultRules });
  const rules = ledgerRules(genesis, nativeSuite, fees);
  let ledger = machineLedger(
    new StateCursor(genesisChain(rules).map),
    { height: 0, timeMs: 0 },
    rules,
  );
  const account = genesis.accounts[0]!.key;
  const firstNames = ['machine', 'machine.admin'];
  let seen = 0;
  let named = 0;
  const own = localAccount(() => ledger, account);
  const send = (to: string, method: string, data: unknown, brought = 0n): Promise<void> =>
    own.send(to, method, data, { tokens: brought, budget: tokens, reply: replyTo(account, '') });
  /** Runs until everything is idle. The budgets guarantee that this ends. */
  const run = async (): Promise<void> => {
    for (;;) {
      drawRandom(ledger, beacon, () => true);
      const name = dequeue(ledger);
      if (name === null) return;
      const task = ledger.task(name).get();
      if (task?.kind === 'compute') failComputation(ledger, task, 'tests run no jobs');
      else await runTurnOf(name, ledger, sandboxed);
    }
  };
  const settle = async (): Promise<readonly string[]> => {
    await run();
    const lines: string[] = [];
    for (; seen < ledger.counts().next; seen++) {
      const taken = own.take(seen, () => firstNames.shift() ?? `${++named}`);
      if (taken === null) continue;
      const { entry, names } = taken;
      const { code, detail } = noticeOf(entry.value);
      const { method, context, tokens: paid } = entry.envelope!;
      const parts = [
        paid > 0n && `$${paid}`,
        context !== '' && method,
        sentJson(dataOf(entry.value, names)),
      ];
      lines.push(
        method === 'failed'
          ? `${code}${detail && `: ${detail}`}`
          : parts.filter((part) => part !== false).join(' '),
      );
    }
    return lines;
  };
  const pass = (ms: number): void => {
    const parent = { height: 0, timeMs: ledger.timeMs, beacon };
    ledger = { ...ledger, timeMs: ledger.timeMs + ms };
    // A block has room for only so many answers of the clock.
    do sendAnswers(ledger, beginLocalBlock(ledger, beacon, parent));
    while (behind(ledger.cursor, 'wakes').get() !== null);
  };
  await send('create', 'create', { program: formatCid(blobCid(sandboxed.program.bytes)) }, tokens);
  await settle();
  own.apply({
    ...emptyUpdate,
    writes: [{ key: 'me', value: jsonValue(null, [endpointOf(account, 'me')]) }],
  });
  return { send, settle, pass };
}
