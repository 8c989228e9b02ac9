import { testCrashes } from './crash-matrix.testkit.ts';

testCrashes([
  { step: 'before a delete', signal: 'SIGKILL', via: 'Postgres' },
  { step: 'before a send', signal: 'SIGSTOP', via: 'PgBouncer' },
]);
