/** Prepares zod for a page. Every entry point imports this first. */
import { config, ZodType } from 'zod';

// The page's policy forbids compiling strings to code.
config({ jitless: true });
// The bundler leaves out the library that records the schemas for the OpenAPI document.
ZodType.prototype.openapi = function (this: unknown) {
  return this;
};
