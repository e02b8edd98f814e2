// Goal: the specified change of seats and rules is safe, and its rules are necessary.
// Method: simulate spec/model/epochs.qnt at random, as written and with one rule weakened at a time.
// Needs: quint
import { checkModel } from './check-model.ts';
import { model } from './epochs.ts';

checkModel(model);
