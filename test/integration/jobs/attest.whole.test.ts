// Goal: a contract pays what real validators have signed, and follows them as they change.
// Method: run the guide on a closed network of processes, and an in-process EVM.
import { startEvm } from '../../../contracts-sim/simulation/evm.ts';
import { attestScenario } from '../../support/attest/scenario.ts';

attestScenario(() => startEvm(1));
