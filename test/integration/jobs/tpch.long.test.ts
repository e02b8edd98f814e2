// Goal: all of TPC-H gives DuckDB's results although one of four seats lies.
// Method: the command, on separate processes, at scale 0.1.
// Needs: tpch

import { someOf } from '../../support/effort.ts';
import { tpchNumbers } from '../../support/tpch/tpch.ts';
import { testWithLiar } from '../../support/tpch/with-liar.ts';

testWithLiar(someOf(tpchNumbers, 3));
