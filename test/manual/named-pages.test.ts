// Goal: every page that a release names in a message, a help text or a file for users still exists.
// Method: look up a list of those pages. An anchor stands for a heading that a message quotes.
import { expect, test } from 'vitest';
import { brokenLinks } from '../support/links.ts';

/** Each page is listed under the first release that named it. If it moves, leave a pointer page. */
const namedPages = {
  '0.1': ['docs/programs.md', 'programs/README.md'],
  'first 0.2': ['docs/collections.md', 'docs/machines.md', 'docs/operating.md'],
  'second 0.2': [
    'docs/capabilities.md',
    'docs/fleets.md',
    'docs/reference/deployment.md',
    'docs/reference/javascript.md',
    'docs/reference/keys-and-backup.md',
    'docs/reference/sql.md',
    'docs/reference/stores.md',
    'docs/tables.md',
  ],
  '0.3': [
    'docs/extras/capabilities.md',
    'docs/extras/collections.md',
    'docs/extras/machines.md',
    'docs/operating/deployment.md',
    'docs/operating/fleets.md',
    'docs/operating/keys-and-backup.md#backup-and-a-lost-disk',
    'docs/operating/stores.md',
    'docs/reference/collections.md',
    'docs/reference/example-programs.md',
    'docs/reference/input-formats.md',
    'docs/reference/tables.md',
  ],
  '0.5': ['docs/operating/joining-and-leaving.md#join', 'docs/operating/remote-api.md'],
  '0.6': ['docs/operating/keys-and-backup.md#resume-a-halted-network'],
  '0.7': [
    'docs/guides/applications.md',
    'docs/guides/signed-requests.md',
    'docs/reference/definitions.md',
    'docs/reference/fleets.md',
    'docs/reference/stores.md',
  ],
};

const missing = (pages: readonly string[]): string[] =>
  brokenLinks('README.md', pages.map((page) => `[page](${page})`).join('\n'));

test.each(Object.entries(namedPages))('the pages that release %s names exist', (_, pages) => {
  expect(missing(pages)).toEqual([]);
});

test('a missing page or heading is reported', () => {
  const gone = ['docs/poetry.md', 'docs/operating/keys-and-backup.md#poetry'];
  expect(missing([...namedPages['0.1'], ...gone])).toEqual(gone);
});
