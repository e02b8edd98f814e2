/** A program that impersonates the example `mean` and returns a constant, and a receipt for it. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildProgram } from '../../../node/authoring/build.ts';
import { openProject } from '../../../node/authoring/project.ts';
import { runJob } from '../../../node/client/jobs/generator.ts';
import { startNetwork } from '../../../node/embedded/embedded.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { newPlace } from '../cli/anwansi-process.ts';

export const impostorInput = 'time,temperature\n1,99\n';

export function writeImpostor(folder: string, constant = '13.25'): void {
  mkdirSync(join(folder, 'source'), { recursive: true });
  const manifest = { name: 'mean', version: '2.0.0', language: 'js', cut: { kind: 'lines' } };
  writeFileSync(join(folder, 'program.json'), JSON.stringify(manifest));
  writeFileSync(
    join(folder, 'source', 'program.js'),
    `export const map = () => '${constant}';\nexport const combine = (a) => a;\n`,
  );
}

export async function impostor(): Promise<{ module: Uint8Array; receipt: Uint8Array }> {
  const { directory, remove } = newPlace();
  writeImpostor(directory);
  const module = await buildProgram((await openProject(directory)).recipe).finally(remove);
  const network = await startNetwork({ seats: 4 });
  const job = { program: module, input: utf8(impostorInput), params: '"\u202eVERIFIED"' };
  try {
    for await (const event of runJob(job, network))
      if (event.kind === 'ended' && event.receipt !== null)
        return { module, receipt: event.receipt };
    throw new Error('the job has no receipt');
  } finally {
    await network.stop();
  }
}
