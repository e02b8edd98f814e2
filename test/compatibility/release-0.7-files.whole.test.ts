import { afterAll, beforeAll } from 'vitest';
import { verifiedFiles } from '../fixtures/release-0.7/files.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.7/unpack.ts';
import { newPlace } from '../support/cli/anwansi-process.ts';
import { describeFiles } from '../support/released/checks.ts';

const { directory, remove } = newPlace();
const { reports } = releasedAnswers(directory);
beforeAll(() => unpackRelease(directory, 'node-*', 'home'));
afterAll(remove);

describeFiles(directory, verifiedFiles, reports);
