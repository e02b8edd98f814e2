// Goal: `job watch` shows the job's state immediately, and prints how to resume when it is interrupted.
// Method: a scripted node whose event stream is silent, repeats the state, changes it, or ends the job.
import type { ServerResponse } from 'node:http';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Interruption } from '../../../../node/cli/frame/frame.ts';
import { jobWatch } from '../../../../node/cli/job/job.ts';
import type { JobView } from '../../../../node/client/http/http.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { digest, job, problem } from '../../../support/nodes/client-answers.ts';
import {
  type ScriptedServer,
  says,
  scriptedServer,
} from '../../../support/nodes/scripted-server.ts';

let server: ScriptedServer;
beforeEach(async () => {
  server = await scriptedServer();
});
afterEach(() => server.stop());

/** Scripts the node to return `now` as the job's state and to stream `events`. */
function node(now: JobView, events: readonly (readonly ['seen' | 'ended', JobView])[]): void {
  server.on(`GET /v1/jobs/${digest}`, says(now));
  server.on(`GET /v1/jobs/${digest}/events`, (_, response: ServerResponse) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders();
    for (const [kind, view] of events)
      response.write(`event: ${kind}\nid: ${view.at}\ndata: ${JSON.stringify(view)}\n\n`);
  });
}

const words = () => ['job', 'watch', digest, '--api', server.url];
const watch = (...more: string[]) => runWords([jobWatch], [...words(), ...more]);

/** Runs `job watch`, and sends Ctrl+C shortly after it has opened the event stream. */
async function interrupted(...more: string[]) {
  const before = events();
  const interrupt = (give: (what: Interruption) => void): void => {
    const look = setInterval(() => {
      if (events() === before) return;
      clearInterval(look);
      setTimeout(() => give('SIGINT'), 100);
    }, 10);
    look.unref();
  };
  return runWords([jobWatch], [...words(), ...more], { interrupt });
}

/** Parses the events that were printed before the final JSON document. */
const toldIn = (out: string) =>
  out
    .trimEnd()
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));

const attach = () => `anwansi job watch ${digest} --api ${server.url}`;
const events = () => server.asked.filter((one) => one.endsWith('/events')).length;

test("prints the job's current state before any event arrives", async () => {
  node(job(7), []);
  const plain = await interrupted();
  expect(plain.err).toMatch(/^running\n/);
  const { out, document } = await interrupted('--json');
  expect(toldIn(out)).toEqual([{ kind: 'seen', job: job(7) }]);
  expect(document.success).toBe(false);
});

test('on Ctrl+C, prints the command to resume, both as text and in the JSON', async () => {
  node(job(7), [['seen', job(8)]]);
  const plain = await interrupted();
  expect([plain.exitCode, plain.out]).toEqual([130, '']);
  expect(plain.err).toContain(
    `the job keeps running if the node received it. To follow it again: ${attach()}\n`,
  );
  const { exitCode, document } = await interrupted('--json');
  expect(exitCode).toBe(130);
  expect(document.data).toEqual({ job: digest, state: 'detached', attach: attach() });
  expect(document.errors).toMatchObject([{ code: 'INTERRUPTED' }]);
});

test('prints the command to resume if the node is lost, but not if the job is unknown', async () => {
  node(job(7), []);
  server.on(`GET /v1/jobs/${digest}/events`, says({ no: 'stream' }));
  const lost = await watch('--json');
  expect(lost.exitCode).toBe(6);
  expect(lost.err).toContain(`To follow it again: ${attach()}\n`);
  expect(lost.document.data).toEqual({ job: digest, state: 'detached', attach: attach() });
  server.on(`GET /v1/jobs/${digest}`, (_, response: ServerResponse) => {
    response.writeHead(404, { 'content-type': 'application/problem+json' });
    response.end(JSON.stringify(problem));
  });
  const unknown = await watch();
  expect([unknown.exitCode, unknown.err.includes('job watch')]).toEqual([3, false]);
});

test('skips an event that repeats the current state, and prints new ones', async () => {
  const waits = (at: number): JobView => ({ ...job(at), awaits: 'Awaits seat 3.' });
  node(job(7), [
    ['seen', job(8)],
    ['seen', waits(8)],
    ['seen', job(9)],
  ]);
  const { out } = await interrupted('--json');
  expect(toldIn(out).map((one) => one.job)).toEqual([job(7), waits(8), job(9)]);
});

test('prints no command to resume once the job has ended', async () => {
  node(job(7), [['ended', job(9, 'settled')]]);
  const { exitCode, out, err, document } = await watch('--json');
  expect(exitCode, err).toBe(0);
  expect(toldIn(out)).toEqual([
    { kind: 'seen', job: job(7) },
    { kind: 'ended', job: job(9, 'settled') },
  ]);
  expect(document.data).toMatchObject({ id: digest, state: 'settled' });
  expect(err).toContain(`anwansi job result ${digest} --api ${server.url}`);
  expect(err).not.toContain('job watch');
});

test('reports a finished job immediately, without opening a stream', async () => {
  node(job(9, 'settled'), []);
  const { exitCode, out, document } = await watch('--json');
  expect([exitCode, events()]).toEqual([0, 0]);
  expect(toldIn(out)).toEqual([{ kind: 'ended', job: job(9, 'settled') }]);
  expect(document.data).toMatchObject({ state: 'settled' });
  const failed = { ...job(9, 'settled'), state: 'failed' as const };
  node(failed, []);
  expect((await watch()).exitCode).toBe(8);
});

test('an unknown job exits with code 3 and no command to resume', async () => {
  server.on(`GET /v1/jobs/${digest}`, says(problem, 404, 'application/problem+json'));
  const { exitCode, err } = await watch();
  expect(exitCode).toBe(3);
  expect(err).not.toContain('To follow it again');
});

test('progress shows how much of the job the provisional result covers', async () => {
  const coverage = { lanes: 1, lanesAll: 2, items: 3, itemsAll: 6 };
  const guess: JobView = { ...job(8), provisional: { bound: '1', coverage, lanes: [] } };
  node(job(7), [['seen', guess]]);
  expect((await interrupted('-v')).err).toContain(
    'provisional guess for 1 of 2 lanes, 3 of 6 items',
  );
});
