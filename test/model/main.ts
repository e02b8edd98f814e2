/** Regenerates the stored traces: `npm run model-traces -- NAME...`. */
import { freshTraces, type Model } from './quint.ts';
import { storeTraces } from './stored-traces.ts';

const names = process.argv.slice(2);
if (names.length === 0) throw new Error('Name a model, as in `npm run model-traces -- consensus`.');
for (const name of names) {
  const { model }: { model: Model } = await import(`./${name}.ts`);
  if (!model.storedTraces) throw new Error(`The model ${name} has no stored traces.`);
  const traces = freshTraces(model, model.storedTraces, 1);
  storeTraces(name, traces);
  console.log(`${name}: ${traces.length} traces, ${traces.flat().length} states`);
}
