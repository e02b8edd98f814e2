/** The events by which the pipeline reports its progress. Commands print them. */
import type { LawStatus } from '../preflight/laws/cache.ts';
import type { JobProgress, Renewal } from './follow.ts';
import type { PreparedJob } from './prepare.ts';

/** The progress of one job on the network. */
export type JobStep =
  | { readonly kind: 'prepared'; readonly prepared: PreparedJob }
  /** The preflight checks passed; the job is sent next. */
  | { readonly kind: 'submitting'; readonly prepared: PreparedJob }
  /** The node has accepted the job, which now continues even if the submitter leaves. */
  | { readonly kind: 'submitted'; readonly prepared: PreparedJob }
  | { readonly kind: 'seen'; readonly prepared: PreparedJob; readonly sighting: JobProgress }
  /** The job was lost; another one replaces it and is sent next. */
  | { readonly kind: 'renewed'; readonly renewal: Renewal }
  /** The chain has ended the job; its receipt is fetched and audited next. */
  | { readonly kind: 'followed'; readonly prepared: PreparedJob }
  /** Nothing more is needed from the network for this job. */
  | { readonly kind: 'finished' };

export type PipelineEvent =
  | JobStep
  /** A step of one of several jobs, which may run at the same time. They are numbered from 1. */
  | {
      readonly kind: 'stage';
      readonly number: number;
      readonly label: string;
      readonly step: JobStep;
    }
  /** A remark for the user. A `detail` is only of interest for debugging. */
  | {
      readonly kind: 'note' | 'warning' | 'detail';
      readonly text: string;
      /** Marks a note about a normal run, which commands print only with `-v`. */
      readonly isRoutine?: boolean;
    }
  | { readonly kind: 'laws-skipped' }
  /** The program breaks a law; its counterexample is being shrunk. */
  | { readonly kind: 'law-broken' }
  | { readonly kind: 'laws-checked'; readonly status: LawStatus; readonly elapsedMs: number }
  /** `total` is null if the size of an input is unknown. */
  | {
      readonly kind: 'reading';
      readonly bytes: number;
      readonly total: number | null;
      readonly items: number;
    }
  | { readonly kind: 'read' }
  /** The output files that are in place, and their total number. */
  | { readonly kind: 'writing'; readonly files: number; readonly total: number }
  /** The node does not answer, and the pipeline waits for it. */
  | { readonly kind: 'node-away' };

export type Emit = (event: PipelineEvent) => void;
