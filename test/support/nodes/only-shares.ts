/** Load this with `--import` to make a validator process hold only its share of each table in format 2. */
import { replicatedBytesMax } from '../../../node/validator/tables/keeping.ts';

replicatedBytesMax.trie = 0;
