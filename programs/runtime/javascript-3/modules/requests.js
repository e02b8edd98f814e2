// The module `anwansi:requests` of runtime 2, without its removal of old markers. `../transact.js` does that.
import { taking } from '../../javascript-2/arguments.js';
import * as second from '../../javascript-2/modules/requests.js';

export { isSigned } from '../../javascript-2/modules/requests.js';

const runOnce = Symbol.for('anwansi:requests');
/** The earlier runtimes find old markers with a range, and use ranges for nothing else. */
const noRows = () => [];

export const runSigned = /* @__PURE__ */ taking(
  5,
  'runSigned',
  (message, db, context, handle, options) => {
    const markers = { get: db?.get, range: noRows, [runOnce]: db?.[runOnce] };
    return second.runSigned(message, markers, context, handle, options);
  },
);
