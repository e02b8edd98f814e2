/** Runs the published vectors on this process's engine. Prints their number, and the first fault or null. */
import { examineEngine } from '../../node/sandbox/executor/engine-vectors.ts';
import { readVectors } from '../../node/sandbox/executor/self-test.ts';

const vectors = await readVectors();
console.log(Object.values(vectors).flat().length, JSON.stringify(examineEngine(vectors).fault));
