/** Declares the routes that show how a job or a transition was divided among validators. */
import { z } from '@hono/zod-openapi';
import { jobLanesSchema, transitionJobCountMax } from '../lane-views.ts';
import { digestText } from '../schemas.ts';
import {
  cborContent,
  hex32,
  jsonAnswer,
  numberText,
  type RouteDeclarations,
} from './declaration.ts';

const ofJob = z.strictObject({ id: hex32 });

export const laneDeclarations = {
  jobLanes: {
    method: 'get',
    path: '/v1/jobs/{id}/lanes',
    summary:
      'The table of an ordered job, and the validators of its lanes while it runs (not verified)',
    params: ofJob,
    answers: jsonAnswer('The lanes.', jobLanesSchema),
    problems: [404],
  },
  jobLaneProof: {
    method: 'get',
    path: '/v1/jobs/{id}/lanes/proof',
    summary: 'The proof of who was drawn for a settled or failed job, and what they signed',
    params: ofJob,
    answers: { 200: { description: 'The bytes of the proof.', content: cborContent } },
    problems: [404, 409, 429, 503],
  },
  tableJobs: {
    method: 'get',
    path: '/v1/tables/{address}/jobs',
    summary: 'The jobs of one transition, by default the running one (not verified)',
    params: z.strictObject({ address: hex32 }),
    query: z.strictObject({
      sinceMs: numberText.optional().openapi({ description: 'The `timeMs` of the transition.' }),
      beforeHeight: numberText.optional().openapi({ description: 'Its `endedHeight`.' }),
      scanned: numberText
        .optional()
        .openapi({ description: 'Lists the scan of this version instead.' }),
    }),
    answers: jsonAnswer(
      'Their ids in order, and the height from which this node has every block.',
      z.object({
        data: z.array(digestText).max(transitionJobCountMax),
        historyStart: z.number().int(),
      }),
    ),
    problems: [404],
  },
} as const satisfies RouteDeclarations;
