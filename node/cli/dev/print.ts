/** Prints the events of the development loop. */
import { withoutControls } from '../../base/text.ts';
import type { Context } from '../frame/command.ts';

/** The lines can contain text from any caller, so their control characters are escaped. */
export function printEvent(
  { output }: Context,
  data: { readonly event: string; readonly [field: string]: unknown },
  lines: readonly string[],
): void {
  const escaped = lines.map((line) => withoutControls(line.replaceAll('\t', ' ')));
  output.event(data, escaped.join('\n'));
}
