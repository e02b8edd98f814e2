// Goal: of the files in a folder, a table gets exactly those with rows, and a note counts the others.
// Method: any mixture of the names that common tools write.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { tableFiles } from '../../../../node/engines/reader/table-files.ts';
import { type InputFile, memoryFile } from '../../../../node/program/input.ts';

const uuid = '0a1b2c3d-0a1b-4c3d-8a1b-0a1b2c3d4e5f';
const data =
  `part-0-${uuid}.snappy.parquet 000000_0 0000_part_00.gz _col=1/a.csv _2024.csv ${uuid}.csv
  k=__HIVE_DEFAULT_PARTITION__/a ship-manifest.csv license.csv readme_views.csv metadata/a.csv a.txt`.split(
    /\s+/,
  );
const others = `_SUCCESS y=1/_committed_12 _common_metadata _temporary/0/y=1/a.csv _spark_metadata/0
  y=1_$folder$ a.csv.crc a.csv._COPYING_ ${uuid}.csv.metadata ${uuid}-manifest.csv sales_manifest
  manifest.json ~$a.xlsx Thumbs.db README README.md Readme.txt LICENSE load.sql a.csv~`.split(
  /\s+/,
);

const files = (names: readonly string[], isFound = true): InputFile[] =>
  names.map((name) => ({ ...memoryFile(name, new Uint8Array()), path: `/_t/${name}`, isFound }));

test('keeps the data in order, and every file that is named directly', () => {
  const law = fc.property(fc.shuffledSubarray([...data, ...others]), (some) => {
    const names = [...some, data[0]!];
    const { files: kept, notes } = tableFiles(files(names));
    const count = names.length - kept.length;
    expect(kept.map(({ name }) => name)).toEqual(names.filter((name) => data.includes(name)));
    expect(notes).toEqual(count === 0 ? [] : [expect.stringContaining(`skipped ${count} file`)]);
    expect(tableFiles(files(names, false)).files).toHaveLength(names.length);
  });
  fc.assert(law, { seed: 1 });
});

test('keeps doubtful files if all files are of that kind, but never reads only bookkeeping files', () => {
  for (const names of [[], ['a.bak', 'b.bak'], ['a.json', 'a-metadata.json']])
    expect(tableFiles(files(names)).notes).toEqual([]);
  expect(() => tableFiles(files(['_temporary/a.csv']))).toThrow('only /_t/_temporary/a.csv');
});

test.each([
  ['_delta_log/0.json', '/_t/', 'Delta Lake'],
  [`sales/metadata/00001-${uuid}.metadata.json`, '/_t/sales/', 'Iceberg'],
  [`${uuid}-0_1-22-33_20240101120000123.parquet`, '/_t/', 'Hudi'],
])('refuses a folder with %s', (name, folder, format) => {
  expect(() => tableFiles(files(['a.parquet', name]))).toThrow(
    `${folder} holds a table in the ${format} format`,
  );
  expect(tableFiles(files([name], false)).files).toHaveLength(1);
});
