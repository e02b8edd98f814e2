/** Writes a Parquet file that need not fit in memory. */
import { ByteWriter, ParquetWriter } from 'hyparquet-writer';
import { finishParquet, parquetContent } from '../../engines/sql/format-parquet.ts';
import type { SqlResult } from '../../engines/sql/result.ts';

/** Streams one or more parts as the row groups of a file. All cells must fit the types of the first part. */
export async function* parquetParts(
  parts: AsyncIterable<SqlResult>,
  warn: (text: string) => void,
): AsyncGenerator<Uint8Array> {
  const writer = new ByteWriter();
  let file: ParquetWriter | undefined;
  for await (const part of parts) {
    const { columnData, ...layout } = parquetContent(part, warn);
    file ??= new ParquetWriter({ writer, ...layout });
    file.write({ columnData, rowGroupSize: part.rows.length });
    yield new Uint8Array(writer.getBuffer());
    writer.index = 0;
  }
  finishParquet(file!);
  yield new Uint8Array(writer.getBuffer());
}
