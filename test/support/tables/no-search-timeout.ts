/**
 * Importing this file removes the time limit of the search for source lines, which a busy computer would
 * reach. Fuel still limits the search.
 */
import { installSearchTimeout } from '../../../node/client/tables/local/search-timeout.ts';

installSearchTimeout(() => new AbortController().signal);
