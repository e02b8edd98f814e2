/** A program that impersonates the example `mean` and returns a constant, and a receipt for it. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildProgram } from '../../../node/authoring/build.ts';
import { openProject } from '../../../node/authoring/project.ts';
import { runJob } from '../../../node/client/jobs/generator.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { folderFiles } from '../../../node/program/files.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { newPlace } from '../cli/anwansi-process.ts';
import { startTestNetwork } from '../nodes/test-network.ts';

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
  // Long windows keep a busy computer from drawing a third seat, which the receipt would show.
  const parameters = { commitWindowMs: 30_000, revealWindowMs: 20_000 };
  const network = await startTestNetwork({ nonce: sha256(utf8('impostor')), parameters });
  const executor = { ...network.executor, files: folderFiles(network.scratch) };
  const job = { program: module, input: utf8(impostorInput), params: '"\u202eVERIFIED"' };
  try {
    for await (const event of runJob(job, { node: localNode(network).node, executor }))
      if (event.kind === 'ended' && event.receipt !== null)
        return { module, receipt: event.receipt };
    throw new Error('the job has no receipt');
  } finally {
    await network.stop();
  }
}
