/** How an engine decides on its jobs after the session is open. */
import type { JobWork } from './engine.ts';
import type { DataSetItems } from './host.ts';
import type { JobPlan, JobSession } from './plan.ts';
import type { EndedJob } from './submit.ts';

export type EngineWork = JobWork & {
  /** For work whose jobs depend on its input and on the network: reads the input, and decides. */
  readonly arrange?: (plan: JobPlan, session: JobSession) => Promise<Arrangement>;
};

export type Arrangement =
  /** One job, with these changes to the plan. `readItem` comes with a `supplied` input. */
  | {
      readonly kind: 'job';
      readonly changes: Partial<Pick<JobPlan, 'program' | 'input' | 'supplied' | 'data'>>;
      readonly readItem?: DataSetItems['readItem'];
    }
  /** Several jobs. `run` returns the last one, or the one that ended without a receipt. */
  | { readonly kind: 'stages'; readonly run: () => Promise<EndedJob> };
