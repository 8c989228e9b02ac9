import { releases } from '@sendonce/test-services/releases';
import { describeBeside } from './released-services.testkit.ts';

describeBeside(releases);
