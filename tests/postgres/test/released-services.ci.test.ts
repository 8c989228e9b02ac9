import { oldestAndLast } from '@sendonce/test-services/releases';
import { describeBeside } from './released-services.testkit.ts';

describeBeside(oldestAndLast);
