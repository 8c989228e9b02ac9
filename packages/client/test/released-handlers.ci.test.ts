import { oldestAndLast } from '@sendonce/test-services/releases';
import { itIsNoWorseThanOn } from './released-handlers.testkit.ts';

itIsNoWorseThanOn(oldestAndLast);
