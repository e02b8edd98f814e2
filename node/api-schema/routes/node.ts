/** Declares the routes for the node itself: status, health, metrics and web pages. */

import { z } from '@hono/zod-openapi';
import { adminLogQuery, adminLogSchema } from '../admin-log-view.ts';
import { dissentSchema } from '../dissent-view.ts';
import { limitsSchema } from '../limits-view.ts';
import { namesSchema } from '../name-view.ts';
import {
  dutySchema,
  dutySummarySchema,
  epochSchema,
  healthSchema,
  pageOf,
  peerSchema,
  statusSchema,
} from '../schemas.ts';
import { countText, cursorText, jsonAnswer, type RouteDeclarations } from './declaration.ts';

const healthContent = { 'application/json': healthSchema };
const pageAnswer = { 200: { description: 'The page.', content: { 'text/html': z.string() } } };

export const nodeDeclarations = {
  status: {
    method: 'get',
    path: '/v1/status',
    summary: 'The last final block, the sync state, and any problems',
    answers: jsonAnswer('The node’s status.', statusSchema),
    problems: [],
  },
  epoch: {
    method: 'get',
    path: '/v1/epoch',
    summary: 'The current epoch: seats, owners, bonds, and pending joins and departures',
    answers: jsonAnswer('The epoch.', epochSchema),
    problems: [],
  },
  limits: {
    method: 'get',
    path: '/v1/limits',
    summary: 'The space for tables, the minimum fee, and the open votes to change them',
    answers: jsonAnswer('The limits.', limitsSchema),
    problems: [],
  },
  limitChanges: {
    method: 'get',
    path: '/v1/limits/changes',
    summary: 'The motions that have changed the limits, newest first (not verified)',
    query: adminLogQuery,
    answers: jsonAnswer('A page of changes, and the first indexed height.', adminLogSchema),
    problems: [],
  },
  names: {
    method: 'get',
    path: '/v1/names',
    summary: 'The names that the current validators have declared, each signed by its key',
    answers: jsonAnswer('The names, in the order of the seats.', namesSchema),
    problems: [],
  },
  dissent: {
    method: 'get',
    path: '/v1/dissent',
    summary: 'How often each seat and each program has dissented from accepted results',
    query: z.strictObject({
      program: z
        .string()
        .regex(/^b[a-z2-7]{58}$/)
        .optional(),
    }),
    answers: jsonAnswer('The counts.', dissentSchema),
    problems: [],
  },
  health: {
    method: 'get',
    path: '/v1/health',
    summary: 'The node’s health, with the result of each check',
    answers: {
      200: { description: 'Ready.', content: healthContent },
      206: { description: 'Syncing.', content: healthContent },
      503: { description: 'Unready.', content: healthContent },
    },
    problems: [],
  },
  liveness: {
    method: 'get',
    path: '/livez',
    summary: 'Liveness probe; it needs no token',
    answers: {
      200: { description: 'The process is running.', content: { 'text/plain': z.string() } },
    },
    problems: [],
  },
  readiness: {
    method: 'get',
    path: '/readyz',
    summary:
      'Readiness probe; the HTTP status gives the answer, and only the findings need the token',
    answers: {
      200: { description: 'Ready.', content: healthContent },
      503: { description: 'Syncing or unready.', content: healthContent },
    },
    problems: [],
  },
  peers: {
    method: 'get',
    path: '/v1/peers',
    summary: 'Peers that are known, and why some are not connected',
    query: z.strictObject({ cursor: cursorText, limit: countText(500, 100) }),
    answers: jsonAnswer('A page of peers.', pageOf(peerSchema)),
    problems: [],
  },
  dutySummary: {
    method: 'get',
    path: '/v1/duties/summary',
    summary: 'A summary of this validator’s recent assignments',
    answers: jsonAnswer('A summary.', dutySummarySchema),
    problems: [],
  },
  duties: {
    method: 'get',
    path: '/v1/duties',
    summary: 'This validator’s assignments and their outcomes, newest first',
    query: z.strictObject({ cursor: cursorText, limit: countText(200, 50) }),
    answers: jsonAnswer('A page of assignments.', pageOf(dutySchema)),
    problems: [],
  },
  consolePage: {
    method: 'get',
    path: '/',
    summary: 'The explorer: pages that show the network and run jobs; only for browsers',
    isPublic: true,
    isForBrowsers: true,
    answers: pageAnswer,
    problems: [404, 503],
  },
  explorerScript: {
    method: 'get',
    path: '/scripts/{name}',
    summary: 'A script that the explorer loads when it needs it',
    params: z.strictObject({ name: z.enum(['tables.js', 'jobs.js']) }),
    answers: { 200: { description: 'The script.', content: { 'text/javascript': z.string() } } },
    problems: [503],
  },
  auditPage: {
    method: 'get',
    path: '/audit',
    summary: 'A page that verifies receipts and state proofs; it also works from a file',
    isPublic: true,
    answers: pageAnswer,
    problems: [503],
  },
  metrics: {
    method: 'get',
    path: '/metrics',
    summary: 'Metrics for Prometheus',
    answers: { 200: { description: 'All metrics.', content: { 'text/plain': z.string() } } },
    problems: [],
  },
  openApi: {
    method: 'get',
    path: '/openapi.json',
    summary: 'This document',
    answers: { 200: { description: 'OpenAPI 3.1.' } },
    problems: [],
  },
} as const satisfies RouteDeclarations;
