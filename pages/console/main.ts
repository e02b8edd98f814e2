/**
 * The console: shows a network as one of its nodes sees it, and runs jobs on it.
 *
 * - `network.ts` polls the node and reports what changed.
 * - `overview.ts` shows the state, the seats and the blocks. `epoch.ts` shows who joins and leaves.
 * - `jobs.ts` lists the jobs, `machines.ts` shows machines, and `tables.ts` shows tables.
 * - `job.ts` shows one job: its lanes, its subtasks (`grid.ts`), a provisional result and its receipt.
 * - `form.ts` runs a query or a program (`programs.ts`) on the reader's files or on the network's
 *   tables (`table-choice.ts`).
 * - `worker.ts` does the slow work: running a job and auditing a receipt. `start-worker.ts` starts it.
 *
 * `packaging/bundle.ts` bundles this folder into one HTML file. The page and the worker share its only
 * script, so that nothing is loaded or stored twice.
 */
import './zod-no-eval.ts';

import { featuresOf } from '../../protocol/versions.ts';
import { byId } from '../elements.ts';
import { showEpoch } from './epoch.ts';
import { openForm } from './form.ts';
import { openJobPanel } from './job.ts';
import { openJobList } from './jobs.ts';
import { openMachines } from './machines.ts';
import { watchNetwork } from './network.ts';
import { showBlocks, showDissent, showNames, showStatus } from './overview.ts';
import { openTableChoice } from './table-choice.ts';
import { openTablePanel } from './tables.ts';
import { openToken } from './token.ts';
import { serveTasks } from './worker.ts';

function openConsole(): void {
  const token = openToken();
  const network = watchNetwork(token.given());
  const panel = openJobPanel(network);
  const jobs = openJobList();
  let features: ReturnType<typeof featuresOf> | undefined;
  const choice = openTableChoice();
  const showMachines = openMachines(network.node, () => features?.machines === true);
  const showTables = openTablePanel(network.node, () => features?.tables === true, choice.offer);
  const form = openForm(network, panel, choice);
  byId('unlock').addEventListener('click', () => token.ask(false));
  network.watch((change) => {
    switch (change.kind) {
      case 'status':
        if (byId('columns').hidden) token.accepted();
        byId('columns').hidden = false;
        byId('notice').textContent = '';
        byId('run-form').hidden = change.status.readOnly === true;
        byId('run-locked').hidden = change.status.readOnly !== true;
        return showStatus(change.status);
      case 'epoch':
        return showEpoch(change.epoch);
      case 'names':
        return showNames(change.names);
      case 'dissent':
        return showDissent(change.dissent);
      case 'blocks':
        return showBlocks(change.blocks);
      case 'jobs':
        showMachines();
        showTables();
        jobs.show(change.jobs);
        return panel.offer(change.jobs);
      case 'network':
        features = featuresOf(change.rules);
        return form.isFor(change.isDev);
      case 'refused':
        byId('columns').hidden = true;
        byId('state').textContent = '';
        return token.ask(true);
      case 'lost':
        byId('notice').textContent = change.reason;
    }
  });
}

if (typeof document === 'undefined') serveTasks();
else openConsole();
