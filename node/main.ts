/** The entry point of the command line, with the list of all commands. */

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { accountNew, accountPublicKey, accountSend, accountShow } from './cli/account/account.ts';
import { addressCommands } from './cli/account/address.ts';
import { collectionCommands } from './cli/collection/collection.ts';
import { collectionDemo } from './cli/collection/demo.ts';
import { folderCommands } from './cli/collection/folder.ts';
import { collectionHistoryCommands } from './cli/collection/history.ts';
import { collectionOwnerCommands } from './cli/collection/owner.ts';
import { collectionCut, collectionInput, collectionProve } from './cli/collection/prove.ts';
import { rulesCheck } from './cli/collection/rules.ts';
import { dataGet, dataPut } from './cli/data/data.ts';
import { dataSetCommands } from './cli/data/data-set-commands.ts';
import { fleetCommands } from './cli/fleet/fleet.ts';
import { runProcess } from './cli/frame/frame.ts';
import { explain } from './cli/help/explain.ts';
import { spec } from './cli/help/spec.ts';
import { demo } from './cli/job/demo.ts';
import { exec } from './cli/job/exec.ts';
import { jobCancel, jobList, jobReceipt, jobResult, jobShow, jobWatch } from './cli/job/job.ts';
import { quote } from './cli/job/quote.ts';
import { run } from './cli/job/run.ts';
import { sql } from './cli/job/sql.ts';
import { machineCommands } from './cli/machine/machine.ts';
import { machineSeal } from './cli/machine/seal.ts';
import { dev } from './cli/network/dev.ts';
import { genesisNew } from './cli/network/genesis.ts';
import { nodeCompare } from './cli/node/compare.ts';
import { nodeDoctor, nodeDuties, nodeInit, nodePeers, nodeStatus } from './cli/node/node.ts';
import { nodeRules } from './cli/node/rules.ts';
import {
  nodeAccuse,
  nodeAdmit,
  nodeEntrust,
  nodeJoin,
  nodeLeave,
  nodeOffer,
  nodeRekey,
} from './cli/node/seat.ts';
import { nodeStart } from './cli/node/start.ts';
import { programBench } from './cli/program/bench.ts';
import { programCheck } from './cli/program/check.ts';
import { programBuild, programNew, programTest } from './cli/program/program.ts';
import { stateGet } from './cli/state/state.ts';
import { tableCommands } from './cli/table/table.ts';
import { verify } from './cli/verify/verify.ts';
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
