/** Opens a writer on the model of a table, whose `apply` throws if an order does not succeed. */
import {
  openWriter,
  type StepWriterDeps,
} from '../../../node/client/tables/batches/step-writer.ts';
import type { AppliedPack } from '../../../node/client/tables/calls/message.ts';
import { CallPacker } from '../../../node/client/tables/calls/packer.ts';
import { WriteQueue, type WriterDeps } from '../../../node/client/tables/calls/queue.ts';
import { hasReceipt } from '../../../node/client/tables/order/outcome.ts';
import type { TableWriter } from '../../../node/client/tables/write-types.ts';

export type TableModel = Omit<StepWriterDeps, 'send'> & {
  readonly apply: (...order: Parameters<WriterDeps['send']>) => Promise<AppliedPack>;
};

function depsOf(model: TableModel): StepWriterDeps {
  const send: WriterDeps['send'] = (...order) =>
    model.apply(...order).then(
      (value) => ({ kind: 'applied', value }),
      (error: unknown) => ({ kind: hasReceipt(error) ? 'no-effect' : 'unknown', error }),
    );
  return { ...model, send };
}

export const stepWriter = (model: TableModel): TableWriter => openWriter(depsOf(model));

export function callWriter(model: TableModel): TableWriter {
  const deps = depsOf(model);
  return new WriteQueue(deps, new CallPacker(deps));
}
