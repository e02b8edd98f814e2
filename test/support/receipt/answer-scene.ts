/**
 * Proofs of a counter machine's answer: valid ones, and forgeries in which a quorum signed every state.
 */
import { replyTo } from '../../../node/program/machine.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import {
  type MachineRecord,
  machineCodec,
  machineKeys,
} from '../../../protocol/ledger/machines/store.ts';
import { madeBy, publicCapability } from '../../../protocol/machine/capability.ts';
import {
  type Capability,
  jsonValue,
  type Message,
  ownedEntryCodec,
  plainMessage,
} from '../../../protocol/machine/value.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { emptyMap, mapUpdate } from '../../../protocol/merkle/map.ts';
import {
  type AnswerProof,
  answerProofCodec,
  answerProofMagic,
} from '../../../protocol/receipt/state/answer-proof.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { devWorld } from '../ledger/world.ts';
import { proofOf } from './state-proof-scene.ts';

/** @param program - The program in programs/templates/machine. */
export function answerScene(program: Uint8Array) {
  const [world, stranger] = [devWorld(4, 4), devWorld(5, 4)];
  for (let height = 0; height < 3; height++) for (const one of [world, stranger]) one.block();
  const address = hash('dev', 'counter');
  const to = madeBy(address, 'owner', 'owner');
  const reply = replyTo(hash('dev', 'asker'), '1');
  const keys = {
    machine: machineKeys.machine(address),
    count: machineKeys.entry(address, 'count'),
    link: (tag: string) => machineKeys.revoked(address, tag),
  };
  const record = {
    ...{ program: blobCid(program), suspended: false, published: ['tell'], lossExponent: 9 },
    ...{ adversary: 'max' as const, createdHeight: 1, deposit: 0n, revision: 5, inbox: [] },
    ...{ turn: null, lastFailure: null, waiting: 0, hints: [] },
    ...{ isProven: true, isAlone: false, isDeleted: false },
  };
  const count = ownedEntryCodec.encode({ value: jsonValue(7), deposit: 2n, envelope: null });
  const prove = (key: Uint8Array, height = 2, changes: Partial<MachineRecord> = {}, of = world) => {
    const map = mapUpdate(emptyMap, [
      { key: keys.machine, value: machineCodec.encode({ ...record, ...changes }) },
      { key: keys.count, value: count },
      { key: keys.link('gone'), value: Uint8Array.of(1) },
    ]);
    return stateProofCodec.encode(proofOf(of, key, { height, map }));
  };
  const proofsWith = (...tags: string[]) => [
    prove(keys.machine, 1),
    ...[keys.count, ...tags.map(keys.link)].map((key) => prove(key)),
    prove(keys.machine),
  ];
  const proofs = proofsWith('owner');
  const message = { ...plainMessage(to, 'tell', jsonValue(null)), reply };
  const file = (changes: Partial<AnswerProof>): Uint8Array =>
    answerProofCodec.encode({
      ...{ magic: answerProofMagic, version: 1, message, program, proofs },
      ...changes,
    });
  const sent = (changes: Partial<Message>, tags = ['owner']) =>
    file({ message: { ...message, ...changes }, proofs: proofsWith(...tags) });
  const by = (changes: Partial<Capability>) => sent({ to: { ...to, ...changes } });
  const ending = (changes: Partial<MachineRecord>) =>
    file({ proofs: proofs.with(-1, prove(keys.machine, 2, changes)) });
  const { timeMs } = world.chains[2]!.header;
  const gone = madeBy(address, 'owner', 'gone');
  const unsigned = { ...stateProofCodec.decode(proofs[1]!), value: count.with(-2, 3) };
  return {
    honest: {
      'by its owner': file({}),
      'by a public method': sent({ to: publicCapability(address) }, ['public']),
      'at the last moment': by({ expiresMs: timeMs, methods: ['tell'] }),
    },
    /** Grouped by the check in check.py that rejects them. */
    forged: {
      file: { 'cut short': file({}).subarray(0, -1) },
      state: {
        'another entry': file({ proofs: proofs.with(1, stateProofCodec.encode(unsigned)) }),
      },
      machine: {
        'another machine': by({ to: reply.to }),
        'an entry first': file({ proofs: proofs.slice(1) }),
        'two revisions': ending({ revision: 6 }),
        'a later entry': file({ proofs: proofs.with(1, prove(keys.count, 3)) }),
        'an earlier entry': file({
          proofs: [proofs.at(-1)!, prove(keys.count, 1), ...proofs.slice(2)],
        }),
        'an entry twice': file({ proofs: proofs.toSpliced(1, 0, proofs[1]!) }),
        'two networks': file({ proofs: proofs.with(1, prove(keys.count, 2, {}, stranger)) }),
      },
      program: { 'another program': file({ program: program.subarray(1) }) },
      reply: {
        'no reply': sent({ reply: null }),
        'a reply with copies': sent({ reply: { ...reply, use: 'many' } }),
        'the reply in the value': sent({ value: jsonValue(null, [reply]) }),
      },
      access: {
        'a link without a proof': file({ proofs: proofs.toSpliced(2, 1) }),
        revoked: sent({ to: gone }, ['gone']),
        'revoked, in the value': sent({ value: jsonValue(null, [gone]) }, ['owner', 'gone']),
        expired: by({ expiresMs: timeMs - 1 }),
        'another method': by({ methods: ['add'] }),
        unpublished: sent({ to: publicCapability(address), method: 'reset' }, ['public']),
        suspended: ending({ suspended: true }),
        deleted: ending({ isDeleted: true }),
      },
    },
    /** Forgeries that can only be detected by running the step. */
    beyond: {
      'an entry without a proof': file({ proofs: proofs.toSpliced(1, 1) }),
      'a step that fails': sent({ method: 'nonsense' }),
    },
  };
}
