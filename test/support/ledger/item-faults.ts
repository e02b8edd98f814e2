/** Fails a test when an item or a job triggers a bug, which a real node would survive. */
import { observeMarks } from '../../../protocol/assert.ts';

export function failOnItemFaults(): void {
  observeMarks((line) => {
    if (line === 'L52') throw new Error('an item failed an assertion or a codec');
    if (line === 'F24') throw new Error('a job failed an assertion or a codec');
  });
}
