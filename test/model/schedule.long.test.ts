// Goal: the specified schedule runs each call once and loses no wake-up, and its rules are necessary.
// Method: simulate spec/model/schedule.qnt at random, as written and with one rule weakened at a time.
// Needs: quint
import { checkModel } from './check-model.ts';
import { model } from './schedule.ts';

checkModel(model);
