/** Calls the Python client, which runs in one process for all calls. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { packageRoot } from './cli/anwansi-process.ts';

export type PythonDriver = {
  /** Bytes arrive in hexadecimal. An error has the fields `code` and `mayBeApplied`. */
  readonly call: <Value>(method: string, fields: object) => Promise<Value>;
  readonly stop: () => Promise<void>;
};

const probe = 'import sys, cryptography; assert sys.version_info >= (3, 11); print(sys.executable)';

/** A Python that can run the package. It is optional, because using the network does not need it. */
export const pythonPath: string | undefined = ['python3', '/usr/bin/python3']
  .map((command) => spawnSync(command, ['-c', probe], { encoding: 'utf8' }).stdout?.trim())
  .find(Boolean);

export const pythonPackageEnvironment: NodeJS.ProcessEnv = {
  ...process.env,
  PYTHONPATH: join(packageRoot, 'python'),
  PYTHONDONTWRITEBYTECODE: '1',
};

/** The process starts with the first call. `root` is the checkout whose package it uses. */
export function pythonDriver(root: string = packageRoot): PythonDriver {
  let started: PythonDriver | undefined;
  return {
    call: (method, fields) => {
      started ??= startDriver(root);
      return started.call(method, fields);
    },
    stop: async () => started?.stop(),
  };
}

function startDriver(root: string): PythonDriver {
  const child = spawn(pythonPath!, [join(packageRoot, 'python/tests/driver.py')], {
    env: { ...pythonPackageEnvironment, PYTHONPATH: join(root, 'python') },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const ended = once(child, 'close');
  const calls: PromiseWithResolvers<unknown>[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => {
    const { number, value, error } = JSON.parse(line);
    if (error === undefined) calls[number]!.resolve(value);
    else calls[number]!.reject(Object.assign(new Error(error.message), error));
  });
  return {
    call: <Value>(method: string, fields: object) => {
      const number = calls.push(Promise.withResolvers()) - 1;
      child.stdin.write(`${JSON.stringify({ number, method, ...fields })}\n`);
      const failed = ended.then(() => Promise.reject(new Error('the Python process has ended')));
      return Promise.race([calls[number]!.promise, failed]) as Promise<Value>;
    },
    stop: async () => {
      child.stdin.end();
      await ended;
    },
  };
}
