// TextEncoder and TextDecoder, without the large tables of East Asian encodings.
import { TextDecoder, TextEncoder } from '@exodus/bytes/encoding-lite.js';

Object.assign(globalThis, { TextDecoder, TextEncoder });
