/**
 * The list of all commands, by their first word. A command line loads only the code of its own word.
 *
 * A first word is either a command (`sql`) or a group of commands (`job`, with `job list` and so on).
 * Each folder here holds the commands of one subject and the text that they print. Three folders also
 * serve the others:
 *
 * - `frame/` parses the arguments, prints help and errors, and sets the exit code.
 * - `connection/` finds a node, connects to it, and submits transactions.
 * - `verify/` reads receipts and trust files.
 *
 * A command imports its code in the ordinary way. It uses an inline `import()` only for a large library
 * that its help or another command of its group does not need: libp2p, LevelDB, NATS, hono, SQLite.
 * To add a command, define it with `defineCommand` and list it below.
 */
import { type Command, defineGroup } from './frame/command.ts';

type FirstWord = {
  readonly word: string;
  /** The summary of a group. A single command has its summary in its definition. */
  readonly summary?: string;
  readonly load: () => Promise<readonly Command[]>;
};

/** In the order shown in the help. */
const firstWords: readonly FirstWord[] = [
  { word: 'sql', load: async () => [(await import('./job/sql.ts')).sql] },
  { word: 'run', load: async () => [(await import('./job/run.ts')).run] },
  { word: 'exec', load: async () => [(await import('./job/exec.ts')).exec] },
  { word: 'python', load: async () => [(await import('./job/python.ts')).python] },
  {
    word: 'job',
    summary: 'List, watch, cancel and forget jobs; fetch results and receipts.',
    load: async () => [
      ...(await import('./job/job.ts')).jobCommands,
      (await import('./job/forget.ts')).jobForget,
    ],
  },
  {
    word: 'data',
    summary: 'Register data sets, and upload or download files.',
    load: async () => [
      ...(await import('./data/data-set-commands.ts')).dataSetCommands,
      ...(await import('./data/put-get.ts')).blobCommands,
    ],
  },
  {
    word: 'account',
    summary: 'Create and name account keys, show balances, and send tokens.',
    load: async () => (await import('./account/account.ts')).accountCommands,
  },
  {
    word: 'address',
    summary: 'Publish and find where the owner of a key can be reached.',
    load: async () => (await import('./account/address.ts')).addressCommands,
  },
  {
    word: 'machine',
    summary: 'Create machines with state, send them messages, and share access.',
    load: async () => [
      ...(await import('./machine/machine.ts')).machineCommands,
      (await import('./machine/seal.ts')).machineSeal,
    ],
  },
  {
    word: 'table',
    summary: 'Keep millions of rows on the network, and change them with transactions.',
    load: async () => (await import('./table/table.ts')).tableCommands,
  },
  {
    word: 'collection',
    summary: 'Write, replicate and prove data that needs no coordination.',
    load: async () => [
      ...(await import('./collection/collection.ts')).collectionCommands,
      ...(await import('./collection/history.ts')).collectionHistoryCommands,
      ...(await import('./collection/owner.ts')).collectionOwnerCommands,
      ...(await import('./collection/prove.ts')).collectionProofCommands,
      (await import('./collection/demo.ts')).collectionDemo,
    ],
  },
  {
    word: 'folder',
    summary: 'Sync a folder between computers.',
    load: async () => (await import('./collection/folder.ts')).folderCommands,
  },
  {
    word: 'rules',
    summary: 'Check reaction rules.',
    load: async () => [(await import('./collection/reaction-rules.ts')).rulesCheck],
  },
  {
    word: 'state',
    summary: 'Show state entries, with proofs.',
    load: async () => [(await import('./state/state.ts')).stateGet],
  },
  { word: 'verify', load: async () => [(await import('./verify/verify.ts')).verify] },
  { word: 'attest', load: async () => [(await import('./attest/attest.ts')).attest] },
  { word: 'quote', load: async () => [(await import('./job/quote.ts')).quote] },
  { word: 'explain', load: async () => [(await import('./help/explain.ts')).explain] },
  { word: 'spec', load: async () => [(await import('./help/spec.ts')).spec] },
  {
    word: 'completion',
    load: async () => [(await import('./help/completion.ts')).completion(allCommands)],
  },
  { word: 'demo', load: async () => [(await import('./demo/demo.ts')).demo] },
  { word: 'dev', load: async () => [(await import('./network/dev.ts')).dev] },
  {
    word: 'program',
    summary: 'Create, build, check, test and measure your own programs.',
    load: async () => [
      (await import('./program/program.ts')).programNew,
      (await import('./program/program.ts')).programBuild,
      (await import('./program/check.ts')).programCheck,
      (await import('./program/program.ts')).programTest,
      (await import('./program/bench.ts')).programBench,
    ],
  },
  {
    word: 'node',
    summary: 'Run and monitor a node.',
    load: async () => [
      (await import('./node/node.ts')).nodeInit,
      (await import('./node/start.ts')).nodeStart,
      (await import('./node/node.ts')).nodeStatus,
      (await import('./node/node.ts')).nodePeers,
      (await import('./node/node.ts')).nodeDuties,
      (await import('./node/node.ts')).nodeDoctor,
      (await import('./node/token.ts')).nodeToken,
      (await import('./node/names.ts')).nodeNames,
      (await import('./node/audit-page.ts')).nodeAuditPage,
      (await import('./node/compare.ts')).nodeCompare,
      ...(await import('./node/seat.ts')).seatCommands,
      (await import('./node/motions.ts')).nodeRequireAdmission,
      (await import('./node/expel.ts')).nodeExpel,
      (await import('./node/vote.ts')).nodeVote,
      (await import('./node/rules.ts')).nodeRules,
      (await import('./node/start.ts')).nodeRestore,
      (await import('./node/resume.ts')).nodeResume,
      (await import('./node/snapshot.ts')).nodeExport,
      (await import('./node/snapshot.ts')).nodeImport,
    ],
  },
  {
    word: 'genesis',
    summary: 'Create a network.',
    load: async () => [(await import('./network/genesis.ts')).genesisNew],
  },
  {
    word: 'fleet',
    summary: 'Set up and monitor the worker computers of a validator.',
    load: async () => (await import('./fleet/fleet.ts')).fleetCommands,
  },
  {
    word: 'worker',
    summary: 'Run a worker for a validator’s fleet.',
    load: async () => [(await import('./fleet/fleet.ts')).workerStart],
  },
];

/** The words that can come before a command without changing which command is meant. */
const leadingWord = /^(help|--json|--quiet|--verbose|--no-color|-[qv]+)$/;

/** Loads the commands that are needed to run a command line, or to print its help or usage error. */
export async function commandsFor(words: readonly string[]): Promise<readonly Command[]> {
  if (words[0] === '--version' || words[0] === '-V') return [];
  const [first, second] = words.filter((word) => !leadingWord.test(word));
  // The process that holds a validator's key loads no other command, and so no client or engine.
  if (first === 'node' && (second === 'start' || second === 'restore')) {
    const { nodeStart, nodeRestore } = await import('./node/start.ts');
    return [...(await loaded(() => false)), nodeStart, nodeRestore];
  }
  // Scripts call this command in loops, and the other commands of tables need twice its code.
  if (first === 'table' && second === 'call')
    return [...(await loaded(() => false)), (await import('./table/call.ts')).tableCall];
  if (firstWords.some(({ word }) => word === first)) return loaded(({ word }) => word === first);
  // The general help shows the arguments of single commands, but only the summary of a group.
  return loaded(({ word, summary }) => summary === undefined || words.includes(word));
}

/** Whether a command line runs programs and then ends, and gives no verdict on the work of others. */
export function usesCache(words: readonly string[]): boolean {
  const [first = '', second] = words.filter((word) => !leadingWord.test(word));
  if (first === 'table') return second !== 'audit';
  return ['sql', 'run', 'exec', 'python', 'program'].includes(first);
}

/** Loads every command. */
export function allCommands(): Promise<readonly Command[]> {
  return loaded(() => true);
}

/** All groups, and the commands of the first words that are needed. */
async function loaded(isNeeded: (first: FirstWord) => boolean): Promise<readonly Command[]> {
  const commands: Command[] = [];
  for (const first of firstWords) {
    if (first.summary !== undefined) commands.push(defineGroup(first.word, first.summary));
    if (isNeeded(first)) commands.push(...(await first.load()));
  }
  return commands;
}
