// Goal: a library reports that it needs a newer Node exactly when Node is too old.
// Method: call the check with versions around the limit.
import { expect, test } from 'vitest';
import { checkNodeVersion } from '../../../node/base/node-version.ts';

test.each(['20.20.2', '22.17.1'])(
  'Node %s is refused, and the error names both versions',
  (version) => {
    expect(() => checkNodeVersion('anwansi/embedded', version)).toThrow(
      `anwansi/embedded needs Node 22.18 or later; this is ${version}`,
    );
  },
);

test.each(['22.18.0', '24.0.0', '', undefined])('%j is accepted', (version) => {
  expect(() => checkNodeVersion('anwansi/embedded', version)).not.toThrow();
});
