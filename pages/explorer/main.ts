/**
 * The explorer: shows a network as one of its nodes sees it, verifies rows and results, and runs jobs.
 *
 * - `app.tsx` has the frame, and maps each URL to its page. `links.ts` builds those URLs.
 * - `network.ts` polls the node, and `load.tsx` fetches what a page needs. `components.tsx` has shared components.
 * - `definitions.ts` recognizes the tables that run a definition, whose pages show collections and calls.
 * - `views/` has the pages. They display the node's responses, which are not verified.
 * - `workers/` does all verification and all slow work, with the client library: `tables.ts` for rows and
 *   versions, and `jobs.ts` for running jobs and auditing receipts. `start-worker.ts` loads them on demand.
 *
 * `packaging/bundle.ts` bundles this folder into one HTML file and the two scripts of the workers.
 */
import './zod-setup.ts';

import { h, render } from 'preact';
import { byId } from '../elements.ts';
import { App } from './app.tsx';
import { followNetwork } from './network.ts';

if (location.hash.length <= 1) history.replaceState(null, '', '#/');
void followNetwork();
render(h(App, null), byId('app'));
