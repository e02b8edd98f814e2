// structuredClone. The entry in stable/ would bring a Map and a Set of its own, and return those.
import 'core-js-pure/stable/dom-exception/index.js';
import 'core-js-pure/modules/web.structured-clone.js';
import provided from 'core-js-pure/internals/path.js';

globalThis.structuredClone = provided.structuredClone;
