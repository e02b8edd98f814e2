/** Seeded values of the wire types of attestations. */
import {
  attestationCodec,
  attestationMagic,
  signedListCodec,
  subjectCodec,
} from '../../../protocol/attest/formats.ts';
import { hex } from '../../../protocol/bytes.ts';
import { adversaryWords } from '../../../protocol/job/job.ts';
import { cidBytes } from '../../../protocol/params.ts';
import { wireType } from './wire-cases.ts';

type Drawing = Parameters<Parameters<typeof wireType>[1]>[0];

const signature = (d: Drawing) => ({ address: d.bytes(20), signature: d.bytes(65) });
const list = (d: Drawing) => ({
  epoch: d.int(2 ** 32),
  time: d.int(2 ** 32),
  signers: d.many(4, () => d.bytes(20), 1),
});
const subject = (d: Drawing) => ({
  proof: d.bytes(8),
  abi: d.many(3, () => hex(d.bytes(4)), 1),
  fields: d.many(3, () => hex(d.bytes(4))),
  adversary: adversaryWords[d.int(3)]!,
  items: d.many(2, () => d.many(2, () => d.bytes(cidBytes))),
});

export const attestTypes = [
  wireType(signedListCodec, (d) => ({ list: list(d), signatures: d.many(3, () => signature(d)) })),
  wireType(subjectCodec, subject),
  wireType(attestationCodec, (d) => ({
    magic: attestationMagic,
    version: 1,
    subject: subject(d),
    statement: {
      question: d.digest(),
      params: d.digest(),
      data: d.digest(),
      rows: d.digest(),
      count: d.int(2 ** 32),
      time: d.int(2 ** 32),
      source: d.digest(),
    },
    list: list(d),
    signatures: d.many(2, () => ({ key: d.bytes(32), evm: signature(d), dsse: d.bytes(64) })),
  })),
];
