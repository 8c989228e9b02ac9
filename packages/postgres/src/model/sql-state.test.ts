import { expect, it } from 'vitest';
import { isRefusal, sqlState } from './sql-state.ts';

it.each(['EPIPE', 'EPERM', 'EBADF', 'E2BIG'])(
  'D6: %s is no SQLSTATE, so a COMMIT that fails with it may have succeeded',
  (code) => {
    const error = Object.assign(new Error(`write ${code}`), { code });
    expect([sqlState(error), isRefusal(error)]).toEqual([null, false]);
  },
);

it('a code that a trigger raises is a SQLSTATE, whatever its first letter', () => {
  expect(sqlState({ code: 'EX001', severity: 'ERROR' })).toBe('EX001');
});

it.each(['XX000', '58000'])('D6: %s proves a rollback only if Postgres itself raised it', (code) => {
  const error = { code, severity: 'ERROR' };
  expect([isRefusal(error), isRefusal({ ...error, routine: 'exec_stmt_raise' })]).toEqual([false, true]);
});
