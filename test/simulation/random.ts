/** The seeded random streams of the simulator. */
export { type Chance, chance } from '../../node/extras/simulate/chance.ts';
