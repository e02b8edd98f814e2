/** The entry point of the command line, with the list of all commands. */

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { accountNew, accountPublicKey, accountSend, accountShow } from './cli/commands/account.ts';
import { addressCommands } from './cli/commands/address.ts';
import { collectionCommands } from './cli/commands/collection.ts';
import { collectionDemo } from './cli/commands/collection-demo.ts';
import { collectionHistoryCommands } from './cli/commands/collection-history.ts';
import { collectionOwnerCommands } from './cli/commands/collection-owner.ts';
import {
  collectionCut,
  collectionInput,
  collectionProve,
} from './cli/commands/collection-prove.ts';
import { dataGet, dataPut } from './cli/commands/data.ts';
import { dataSetCommands } from './cli/commands/data-set.ts';
import { demo } from './cli/commands/demo.ts';
import { dev } from './cli/commands/dev.ts';
import { exec } from './cli/commands/exec.ts';
import { explain } from './cli/commands/explain.ts';
import { fleetCommands } from './cli/commands/fleet.ts';
import { folderCommands } from './cli/commands/folder.ts';
import { genesisNew } from './cli/commands/genesis.ts';
import {
  jobCancel,
  jobList,
  jobReceipt,
  jobResult,
  jobShow,
  jobWatch,
} from './cli/commands/job.ts';
import { machineCommands } from './cli/commands/machine.ts';
import { machineSeal } from './cli/commands/machine-seal.ts';
import { nodeDoctor, nodeDuties, nodeInit, nodePeers, nodeStatus } from './cli/commands/node.ts';
import { nodeCompare } from './cli/commands/node-compare.ts';
import { nodeRules } from './cli/commands/node-rules.ts';
import {
  nodeAccuse,
  nodeAdmit,
  nodeEntrust,
  nodeJoin,
  nodeLeave,
  nodeOffer,
  nodeRekey,
} from './cli/commands/node-seat.ts';
import { nodeStart } from './cli/commands/node-start.ts';
import { programBuild, programNew, programTest } from './cli/commands/program.ts';
import { programBench } from './cli/commands/program-bench.ts';
import { programCheck } from './cli/commands/program-check.ts';
import { quote } from './cli/commands/quote.ts';
import { rulesCheck } from './cli/commands/rules.ts';
import { run } from './cli/commands/run.ts';
import { spec } from './cli/commands/spec.ts';
import { sql } from './cli/commands/sql.ts';
import { stateGet } from './cli/commands/state.ts';
import { tableCommands } from './cli/commands/table.ts';
import { verify } from './cli/commands/verify.ts';
import { runProcess } from './cli/frame/frame.ts';
import { tuneHeap } from './heap.ts';

/** All commands, in the order shown in the help. Commands load large modules only when they run. */
const commands = [
  sql,
  run,
  exec,
  jobList,
  jobShow,
  jobWatch,
  jobResult,
  jobReceipt,
  jobCancel,
  ...dataSetCommands,
  dataPut,
  dataGet,
  accountNew,
  accountPublicKey,
  accountShow,
  accountSend,
  ...addressCommands,
  ...machineCommands,
  machineSeal,
  ...tableCommands,
  ...collectionCommands,
  ...collectionHistoryCommands,
  ...collectionOwnerCommands,
  collectionCut,
  collectionInput,
  collectionProve,
  collectionDemo,
  ...folderCommands,
  rulesCheck,
  stateGet,
  verify,
  quote,
  explain,
  spec,
  demo,
  dev,
  programNew,
  programBuild,
  programCheck,
  programTest,
  programBench,
  nodeInit,
  nodeStart,
  genesisNew,
  nodeStatus,
  nodePeers,
  nodeDuties,
  nodeDoctor,
  nodeCompare,
  nodeOffer,
  nodeJoin,
  nodeLeave,
  nodeRekey,
  nodeEntrust,
  nodeAdmit,
  nodeAccuse,
  nodeRules,
  ...fleetCommands,
];

const root = fileURLToPath(new URL('..', import.meta.url));
const { version } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'));

tuneHeap();
await runProcess(
  { version, summary: 'A peer-to-peer network for verifiable computing.', commands },
  root,
);
