/** What a submitter can choose, and how the reader of the receipt learns of it. */
import type { CommonReport } from '../../../node/verifier/report.ts';

export type Choice = {
  readonly name: string;
  /** The flags of the engine's command that make the choice; empty if it needs a modified client. */
  readonly fields: readonly string[];
} & (
  | {
      /** Why the choice cannot change a result. */
      readonly harmless: string;
    }
  | {
      /** `shown` is only for the question itself, such as a query or the arguments of a command. */
      readonly expect: 'refused' | 'caution' | 'shown';
      /** Matches the reason, a warning or a row of the chosen report, and nothing of that kind in the honest one. */
      readonly says: RegExp;
      readonly reports: () => Promise<{ honest: CommonReport; chosen: CommonReport }>;
    }
);

/** The options of all jobs, which an engine's list need not repeat. */
export const commonChoices: readonly Choice[] = [
  {
    name: 'the network and the payment',
    fields: ['--api', '--token-file', '--key-file', '--trust', '--fee-max', '--name', '--detach'],
    harmless: "the program sees none of them, and the reader's trust file names the network",
  },
  {
    name: 'an embedded network',
    fields: ['--nodes', '--faulty', '--fault', '--seed', '--rules'],
    harmless: 'its receipts are marked as those of a development network',
  },
  {
    name: 'the number of validators',
    fields: ['--loss', '--adversary', '--spare'],
    harmless: "the error bound is printed, and compared with the reader's policy",
  },
  {
    name: 'the grouping of items',
    fields: ['--subtasks', '--expect-workers', '--since'],
    harmless:
      'a lawful combine gives one result for every grouping, and the verifier checks the laws',
  },
  {
    name: 'the limits of fuel',
    fields: ['--fuel', '--fuel-combine', '--fuel-fold', '--fuel-render'],
    harmless: 'a program cannot read its fuel, and a job that runs out has no result',
  },
  {
    name: 'where files are kept',
    fields: ['--data', '--upload', '--receipt', '--out'],
    harmless: 'items and outputs are identified by their content',
  },
  {
    name: 'skipping the preflight checks',
    fields: ['--unchecked'],
    harmless: 'the program and its items stay the same',
  },
];
