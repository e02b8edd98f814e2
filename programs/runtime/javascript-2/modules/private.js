// The module `anwansi:private` of runtime 1, with checks of its arguments.
import * as first from 'anwansi:private';
import { taking } from '../arguments.js';

export const isPrivateField = /* @__PURE__ */ taking(1, 'isPrivateField', first.isPrivateField);
export const checkOpening = /* @__PURE__ */ taking(3, 'checkOpening', first.checkOpening);
