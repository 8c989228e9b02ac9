import { oldestAndLast, releases } from '@sendonce/test-services/releases';
import { testBesideMembersOf } from './released-members.testkit.ts';

// `holding.long.test.ts` runs the other two.
testBesideMembersOf(releases.filter((commit) => !oldestAndLast.includes(commit)));
