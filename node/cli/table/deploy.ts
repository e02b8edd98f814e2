/** The command `table deploy`. */
import { openProject } from '../../authoring/project.ts';
import { admittedProgram } from '../../program/admitted.ts';
import { tableProgram } from '../../program/kind.ts';
import { priceLimit } from '../account/keys.ts';
import { defineCommand } from '../frame/command.ts';
import { buildProject } from '../program/build-project.ts';
import { deployProgram } from './install.ts';
import { printResult, programOf, tableArgument, tableOptions } from './open.ts';
import { withApproval } from './pending.ts';

export const tableDeploy = defineCommand({
  name: 'table deploy',
  writes: true,
  summary: 'Build a program and install it. A definition first checks the rows, and migrates them.',
  examples: [
    ['anwansi table deploy shop', 'Deploy the project in this folder.'],
    ['anwansi table deploy shop --dry-run', 'Only print the plan.'],
  ],
  arguments: { table: tableArgument },
  options: {
    ...tableOptions,
    priceLimit,
    program: {
      kind: 'path',
      placeholder: 'FOLDER',
      describe: 'The project to build, or a .wasm file. Default: the current folder.',
    },
    dryRun: { kind: 'flag', describe: 'Print the plan, and change nothing.' },
  },
  run: async (context, values) => {
    const { dryRun } = values;
    const { program: path = context.resolvePath('.') } = values;
    const program = path.endsWith('.wasm')
      ? (await programOf(path, context))!
      : tableProgram({
          ...admittedProgram(await buildProject(context, await openProject(path))),
          name: path,
        });
    await withApproval(context, values, dryRun ? 'read' : 'write', async (opened, shownIds) => {
      const options = { isDryRun: dryRun, shownIds };
      const deployed = await deployProgram(context, opened, program, options);
      const summary = dryRun ? 'nothing was changed, because this is a dry run' : 'deployed';
      printResult(context, deployed, [`version ${deployed.version}: ${summary}`]);
    });
  },
});
