/** The command `table audit`: proves that only programs changed a table. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { parseCid } from '../../../protocol/merkle/cid.ts';
import { earlierBuildsOf, loadStepProgram } from '../../authoring/load-program.ts';
import { projectFile } from '../../authoring/project-folder.ts';
import { nativeSuite, rememberingSuite } from '../../base/crypto.ts';
import { writeWhole } from '../../base/files.ts';
import { oneLine } from '../../base/text.ts';
import type { AuditedTable } from '../../client/tables/read/audit.ts';
import { admittedProgram } from '../../program/admitted.ts';
import { tableProgram } from '../../program/kind.ts';
import type { Fact } from '../../verifier/evidence.ts';
import { withEscapedWords } from '../../verifier/look-alikes.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { checkTarget } from '../frame/write-files.ts';
import { readProof } from '../verify/read-proof.ts';
import {
  changedRowLines,
  countOption,
  fileOption,
  tableArgument,
  tableOptions,
  withTables,
} from './open.ts';

export const tableAudit = defineCommand({
  name: 'table audit',
  summary:
    'Prove that every version after a given one came from the program, with no direct edits.',
  examples: [
    ['anwansi table audit dev0/shop --since 1 --program shop', 'Allow only this program.'],
    ['anwansi table audit shop --since 1 --save shop.audit', 'Keep the evidence for `verify`.'],
    ['anwansi table audit shop --save shop.audit', 'Continue from the last run.'],
  ],
  arguments: { table: tableArgument },
  options: {
    ...tableOptions,
    since: countOption('VERSION', 'The last version that you accept as it is.'),
    program: {
      kind: 'repeated',
      placeholder: 'PROGRAM',
      describe:
        'An allowed program: a source folder to build, a .wasm file or a content id. Can be repeated. Default: the program must not change.',
    },
    save: fileOption('File for the evidence. If it exists, the audit continues from it.'),
  },
  run: async (context, values) => {
    const { since, save } = values;
    if (save !== undefined) await checkTarget(save);
    const saved = save !== undefined && existsSync(save) ? await readProof(save) : undefined;
    if (since === undefined && saved === undefined)
      throw usageError(
        'missing --since',
        'Add --since VERSION, the last version that you accept as it is. `anwansi table log` lists the versions.',
      );
    const copies = await Promise.all(values.program.map((one) => allowedProgram(one, context)));
    const programs = copies.flatMap(({ ids }) => ids);
    const { printReport, verdictCode } = await import('../verify/print-report.ts');
    let exitCode: number | undefined;
    await withTables(context, values, 'replay', async ({ tables, table }) => {
      const { report, edits, evidence } = await tables.audit(table, {
        since,
        saved,
        programs: programs.length > 0 ? programs : undefined,
        ownBuild: copies.find(({ ownBuild }) => ownBuild)?.ownBuild,
        // Most receipts of one run carry the same votes.
        suite: rememberingSuite(nativeSuite),
      });
      // The file would list your build as the only allowed one, and so accuse the owner.
      const isOtherBuild = report.findings.some(({ code }) => code === 'AUDIT_OTHER_BUILD');
      if (save !== undefined && isOtherBuild) context.output.note(`${save} was not written`);
      else if (save !== undefined) await writeWhole(save, evidence);
      const facts = [...report.facts, ...edits.map(editFact).flatMap(withEscapedWords)];
      printReport({ ...report, facts }, null, context.output, { edits });
      exitCode = verdictCode(report);
    });
    return exitCode;
  },
});

type AllowedProgram = { readonly ids: readonly Uint8Array[]; readonly ownBuild?: Uint8Array };

async function allowedProgram(given: string, context: Context): Promise<AllowedProgram> {
  const id = parseCid(given);
  if (id !== null) return { ids: [id] };
  const { resolvePath } = context;
  // The module in a folder need not come from the source beside it.
  if (existsSync(join(resolvePath(given), projectFile))) {
    const { programCopy } = await import('../verify/program-copy.ts');
    const { bytes } = await programCopy(given, new Uint8Array(), (module) => module, context);
    const ownBuild = tableProgram({ ...admittedProgram(bytes), name: given });
    return { ids: [blobCid(ownBuild)], ownBuild };
  }
  const program = await loadStepProgram(given, resolvePath);
  const earlier = earlierBuildsOf(program).map((one) => parseCid(one)!);
  return { ids: [blobCid(tableProgram(program)), ...earlier] };
}

function editFact({ version, changed }: AuditedTable['edits'][number]): Fact {
  const lines =
    changed === null ? ['the node no longer provides the rows'] : changedRowLines(changed);
  return { name: 'edit', text: `version ${version}`, details: lines.map((line) => oneLine(line)) };
}
