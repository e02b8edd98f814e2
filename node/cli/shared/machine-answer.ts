/** Verifies the proof of a machine's answer, and prints what it shows. */
import { hex } from '../../../protocol/brand.ts';
import { answerProofCodec } from '../../../protocol/receipt/answer-proof.ts';
import { compareProgram, identify } from '../../../protocol/receipt/question.ts';
import { auditStateProof } from '../../../protocol/receipt/state-audit.ts';
import type { Trust } from '../../../protocol/receipt/trust.ts';
import { auditAnswer } from '../../client/ask.ts';
import { nativeSuite } from '../../crypto.ts';
import { createExecutor } from '../../executor/pool.ts';
import type { FiledExecutor } from '../../executor/thread.ts';
import { folderFiles } from '../../program/files.ts';
import { withoutControls } from '../../text.ts';
import type { Context } from '../frame/command.ts';
import { developmentLines, signerLines, trustLines, verdictCode } from '../print/audit.ts';
import { programWords } from '../print/question.ts';
import type { ProgramCopy } from './audit-files.ts';
import { scratchFolder } from './connect.ts';

/** A sandbox process that ends with the command. */
export async function sandboxFor(context: Context): Promise<FiledExecutor> {
  const folder = scratchFolder(context);
  const executor = await createExecutor({ readable: [folder], children: 1 });
  context.onExit(() => executor.close());
  return { ...executor, files: folderFiles(folder) };
}

/** Returns the exit code. */
export async function verifyAnswer(
  bytes: Uint8Array,
  trust: Trust | null,
  copy: ProgramCopy | null,
  context: Context,
): Promise<number> {
  const { signal, output } = context;
  const audit = await auditAnswer(bytes, { trust, signal, executor: await sandboxFor(context) });
  const tell = (document: object, ...lines: readonly string[]): number => {
    output.result({ kind: 'answer-proof', ...document }, lines.map(withoutControls).join('\n'));
    return verdictCode(audit);
  };
  if (audit.verdict !== 'verified') {
    const verdict = audit.verdict === 'refuted' ? 'REFUTED' : 'CANNOT TELL';
    return tell(audit, `      ${audit.because}`, ...trustLines(audit), `${verdict}: ${audit.code}`);
  }
  // Verified, so that its parts can be read, and its program is the machine's.
  const { program, proofs } = answerProofCodec.decode(bytes);
  const compared = copy && compareProgram(program, copy.bytes);
  if (compared?.code) {
    const { code, because } = compared;
    const verdict = 'cannot-tell';
    output.result(
      { kind: 'answer-proof', verdict, code, because },
      `      ${because}\nCANNOT TELL: ${code}`,
    );
    return verdictCode({ verdict });
  }
  const state = auditStateProof(proofs[0]!, trust, { suite: nativeSuite, nowMs: Date.now() });
  const identity = identify(program);
  const {
    message: { to, method, value, reply },
    ...found
  } = audit;
  const capabilities = value.capabilities.map((one) => ({ to: hex(one.to), context: one.context }));
  return tell(
    {
      ...found,
      programIdentity: identity,
      machine: hex(to.to),
      asker: hex(reply!.to),
      context: to.context,
      method,
      text: value.text,
      capabilities,
    },
    ...developmentLines(audit.verdict, state),
    `program ${copy === null ? programWords(identity) : `the same as ${copy.name}`}`,
    `        content id ${identity.id}`,
    `asked   ${JSON.stringify(method)} with ${value.text}`,
    ...capabilities.map(
      (one) => `        and a capability to ${one.to} as ${JSON.stringify(one.context)}`,
    ),
    `as      ${JSON.stringify(to.context)}; that anybody holds such a capability is not proved`,
    `for     ${hex(reply!.to)}`,
    `answer  ${JSON.stringify(found.answer)}`,
    ...(found.changes
      ? [
          '        the message would change something, and was not sent; that the machine can pay for it is not proved',
        ]
      : []),
    `loss    ${found.loss}, without that of the machines that sent to it`,
    ...signerLines(state),
    `VERIFIED machine ${hex(to.to)} at height ${found.height}, ${new Date(found.timeMs).toISOString()}`,
  );
}
