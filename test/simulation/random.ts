/** The seeded random streams of the simulator. */
export { type Chance, chance } from '../../node/simulate/chance.ts';
