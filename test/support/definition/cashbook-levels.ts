/** The cashbook after a migration, which gives each account a level. */
import { cashbook } from './cashbook.ts';

export default cashbook(true);
