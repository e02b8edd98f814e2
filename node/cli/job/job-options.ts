/** The options that `run`, `sql` and `exec` share, and the ways in which they get a network. */
import { spareCountMax } from '../../../protocol/params.ts';
import { defaultRules, latestRules, oldestLiveRules } from '../../../protocol/versions.ts';
import {
  defaultFeeFactor,
  defaultLoss,
  defaultSeatCount,
  defaultSubtaskCount,
} from '../../base/defaults.ts';
import type { Client } from '../../client/http/http.ts';
import type { Embedded } from '../../validator/runtime/dev-network.ts';
import { faultNames } from '../../validator/runtime/simulated-faults.ts';
import {
  defaultApi,
  type NodeValues,
  nodeOptions,
  trustFileOption,
} from '../connection/connect.ts';
import { findNode } from '../connection/find-node.ts';
import type { Context, Values } from '../frame/command.ts';
import { fuelOptions } from '../frame/options.ts';
import type { EmbeddedJobOptions } from './embedded-network.ts';

export const jobOptions = {
  data: {
    kind: 'repeated',
    placeholder: 'NAME',
    describe: 'Use a data set as the input; see `anwansi data add`.',
  },
  since: {
    kind: 'path',
    placeholder: 'RECEIPTS',
    describe:
      'With --data, reuse the receipts in this file, run the remaining data, and update the file.',
  },
  upload: {
    kind: 'flag',
    describe: 'With --data, upload the data instead of having validators read it from its store.',
  },
  subtasks: {
    kind: 'integer',
    placeholder: 'M',
    describe: `Number of subtasks. Default: one per item, at most ${defaultSubtaskCount}; more if that is cheaper.`,
    min: 1,
    max: 65_536,
  },
  loss: {
    kind: 'text',
    placeholder: 'P',
    describe: 'Maximum error probability, 1e-1 to 1e-15; `none` turns checking off.',
    default: defaultLoss,
  },
  adversary: {
    kind: 'text',
    placeholder: 'SHARE',
    describe: 'Share of validators assumed to collude: 0.05, 0.1, 0.2, max, or quorum.',
  },
  spare: {
    kind: 'integer',
    placeholder: 'N',
    describe: 'Extra paid validators per part, in case some do not respond. Default: none.',
    min: 0,
    max: spareCountMax,
  },
  expectWorkers: {
    kind: 'integer',
    placeholder: 'N',
    describe:
      'Worker cores to expect per validator. Creates more subtasks and divides deadlines by N.',
    min: 1,
    max: 65_536,
  },
  ...fuelOptions,
  feeMax: {
    kind: 'integer',
    placeholder: 'N',
    describe: `Maximum fee, in tokens per million units of fuel. Default: ${defaultFeeFactor} times the minimum fee.`,
    min: 1,
    max: 2 ** 40,
  },
  unchecked: {
    kind: 'flag',
    describe: 'Skip the preflight checks, and submit the job even if a trial run fails.',
  },
  nodes: {
    kind: 'integer',
    placeholder: 'N',
    describe: `Number of validators in an embedded network. Default: ${defaultSeatCount}.`,
    min: 4,
    max: 31,
  },
  faulty: {
    kind: 'integer',
    placeholder: 'K',
    describe: 'Number of faulty validators in an embedded network.',
    min: 0,
    max: 31,
  },
  fault: {
    kind: 'text',
    placeholder: 'KIND',
    describe: 'How the faulty validators misbehave.',
    choices: faultNames,
  },
  seed: {
    kind: 'text',
    placeholder: 'S',
    describe: 'Seed for a reproducible embedded network.',
  },
  rules: {
    kind: 'integer',
    placeholder: 'N',
    describe: `Protocol version of an embedded network, ${oldestLiveRules} or later. Default: ${defaultRules}.`,
    min: 1,
    max: latestRules(),
  },
  api: {
    kind: 'text',
    placeholder: 'URL',
    describe: `URL of a node, or \`embedded\`. Default: ${defaultApi} if a node answers there.`,
  },
  tokenFile: nodeOptions.tokenFile,
  keyFile: {
    kind: 'source',
    placeholder: 'FILE',
    describe: 'Key of the account that pays for the job. Default on development networks: dev0.',
  },
  trust: trustFileOption('Trust file for verifying the receipt. Default: fetched from the node.'),
  name: {
    kind: 'text',
    placeholder: 'NAME',
    describe: 'Name shown in `job list`; only the node that you submit to stores it.',
  },
  detach: { kind: 'flag', describe: 'Print the job id and exit without waiting; needs a node.' },
  out: {
    kind: 'target',
    orOutput: true,
    keepsSlash: true,
    placeholder: 'FILE',
    describe: 'File for the result. Default: standard output.',
  },
  receipt: {
    kind: 'target',
    placeholder: 'FILE',
    describe: 'File for the receipt. Default: PROGRAM-ID.receipt in this directory.',
  },
} as const;

/** Starts an embedded network. */
type Start = (request: EmbeddedJobOptions, context: Context) => Promise<Embedded>;

/** Finds a running node; null if there is none. */
type Find = (values: NodeValues, context: Context, needsNode: boolean) => Promise<Client | null>;

/** The ways to get a network for a job. Tests substitute their own. */
export type JobNetworks = { readonly start: Start; readonly find: Find };

export const defaultNetworks: JobNetworks = {
  start: async (options, context) =>
    (await import('./embedded-network.ts')).startNetwork(options, context),
  find: findNode,
};

export type JobValues = Values<object, typeof jobOptions>;
