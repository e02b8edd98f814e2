/** Declares the routes for jobs, their results and their output files. */

import { z } from '@hono/zod-openapi';
import { signedJobCodec } from '../../../protocol/job/job.ts';
import { gossipBytesMax } from '../../../protocol/params.ts';
import { jobNameMax } from '../../base/interfaces.ts';
import { forgetCodec, forgetViewSchema } from '../forget-view.ts';
import {
  acceptedJobSchema,
  eventsType,
  jobEventSchema,
  jobSchema,
  jobViewStates,
  outputsSchema,
  pageOf,
} from '../schemas.ts';
import { storeCheckBytesMax, storeFailuresSchema, storeRefusalSchema } from '../store-views.ts';
import {
  bytesContent,
  cborBody,
  cborContent,
  countText,
  cursorText,
  hex32,
  jsonAnswer,
  preferHeader,
  type RouteDeclarations,
} from './declaration.ts';

const idParams = z.strictObject({ id: hex32 });
const jobAnswer = jsonAnswer('The job.', jobSchema);

export const jobDeclarations = {
  jobEvents: {
    method: 'get',
    path: '/v1/jobs/{id}/events',
    summary: 'Follow a job with server-sent events',
    params: idParams,
    headers: z.object({ 'Last-Event-ID': z.string().optional() }),
    answers: {
      200: {
        description:
          'Events `seen` and `ended`: the id is the height, the data a Job. After Last-Event-ID ' +
          'no older event is repeated; the stream ends after `ended`, whose id begins with 0.',
        content: { [eventsType]: jobEventSchema },
      },
      204: { description: 'Last-Event-ID refers to `ended`, so there are no more events.' },
    },
    problems: [404, 429],
  },
  jobResult: {
    method: 'get',
    path: '/v1/jobs/{id}/result',
    summary: 'The rendered result of a settled job, audited by this node',
    params: idParams,
    answers: { 200: { description: 'The bytes of the result.', content: bytesContent } },
    problems: [404, 409, 429, 503],
  },
  jobReceipt: {
    method: 'get',
    path: '/v1/jobs/{id}/receipt',
    summary: 'The receipt of a settled or failed job, which can be verified offline',
    params: idParams,
    answers: { 200: { description: 'The bytes of the receipt.', content: cborContent } },
    problems: [404, 409, 429, 503],
  },
  submitJob: {
    method: 'post',
    path: '/v1/jobs',
    summary: 'Submit a signed job (idempotent)',
    headers: preferHeader.extend({
      'Idempotency-Key': z.string().max(255).optional(),
      'Job-Name': z
        .string()
        .optional()
        .openapi({
          description: `Display name of the job on this node, percent-encoded: at most ${jobNameMax} characters.`,
        }),
      'Job-Places': z.string().optional().openapi({
        description:
          'Content id of a stored list of pages that locate the job’s items in object stores.',
      }),
    }),
    body: cborBody(signedJobCodec, gossipBytesMax),
    answers: {
      202: {
        description: 'The job was stored and broadcast.',
        content: { 'application/json': acceptedJobSchema },
      },
    },
    problems: [404, 409, 422, 503],
  },
  jobs: {
    method: 'get',
    path: '/v1/jobs',
    summary: 'Jobs that are final or were submitted here, newest first',
    query: z.strictObject({
      cursor: cursorText,
      limit: countText(200, 50),
      state: z.enum(jobViewStates, `one of ${jobViewStates.join(', ')}`).optional(),
    }),
    answers: jsonAnswer(
      'A page of jobs. With `state`, a short or empty page is not necessarily the last.',
      pageOf(jobSchema),
    ),
    problems: [429],
  },
  job: {
    method: 'get',
    path: '/v1/jobs/{id}',
    summary: 'The status of a job, and what it is waiting for',
    params: idParams,
    answers: jobAnswer,
    problems: [404],
  },
  cancelJob: {
    method: 'delete',
    path: '/v1/jobs/{id}',
    summary: 'Stop broadcasting a job that is not yet in a final block',
    params: idParams,
    answers: jobAnswer,
    problems: [404, 409],
  },
  forgetJobs: {
    method: 'post',
    path: '/v1/job-deletions',
    summary: 'Ask all nodes to delete the data of jobs, with the signature of their submitter',
    body: cborBody(forgetCodec),
    answers: jsonAnswer('The report of each validator.', forgetViewSchema),
    problems: [429],
  },
  outputSupport: {
    method: 'get',
    path: '/v1/outputs',
    summary: 'Whether the output files of a job are kept',
    answers: jsonAnswer(
      'Always true. Clients of release 0.8 ask before a large job.',
      outputsSchema,
    ),
    problems: [],
  },
  jobOutput: {
    method: 'get',
    path: '/v1/jobs/{id}/outputs/{hash}',
    summary: 'The value of a subtask that holds output files, by its SHA-256 in the receipt',
    servesFiles: true,
    params: z.strictObject({ id: hex32, hash: hex32 }),
    answers: { 200: { description: 'The bytes of the value.', content: bytesContent } },
    problems: [404, 429],
  },
  measureUplink: {
    method: 'post',
    path: '/v1/uplink-checks',
    summary: 'Measure how fast this node can send an input of this size to each validator',
    query: z.strictObject({ bytes: z.coerce.number().int().min(0) }),
    answers: jsonAnswer(
      'The rate, or null if all validators are on the local network.',
      z.object({ bytesPerSecond: z.number().int().min(1).nullable() }).openapi('Uplink'),
    ),
    problems: [],
  },
  checkStores: {
    method: 'post',
    path: '/v1/store-checks',
    summary: 'Whether this node would read objects for an account: {submitter, urls}',
    body: { types: ['application/json'], bytesMax: storeCheckBytesMax },
    answers: jsonAnswer(
      'The answer is based on the node’s settings; no store is contacted.',
      storeRefusalSchema,
    ),
    problems: [429],
  },
  jobStoreFailures: {
    method: 'get',
    path: '/v1/jobs/{id}/store-failures',
    summary: 'Object store errors that this node and its peers report for a job (not verified)',
    params: z.strictObject({ id: hex32 }),
    answers: jsonAnswer('The first failure of each node that had one.', storeFailuresSchema),
    problems: [404, 429],
  },
} as const satisfies RouteDeclarations;
