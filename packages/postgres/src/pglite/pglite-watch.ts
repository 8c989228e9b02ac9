import { type Interceptor, interceptMethods } from '../escape/intercept-methods.ts';
import { reportingWrite, watchForOwnLock } from '../escape/statements.ts';
import { Attempt } from '../session/attempt.ts';

/** From now on, an attempt's queries on the database itself are reported if they write, or wait for its only connection. */
export function observePGlite(db: object & { isInTransaction?(): boolean }): void {
  const query: Interceptor = (proceed, args) => {
    const attempt = Attempt.observed();
    if (attempt === null) return proceed(...args);
    return reportingWrite(attempt, args[0], () => {
      const result = Promise.resolve(proceed(...args));
      const isBlocked = async (): Promise<boolean> => db.isInTransaction?.() !== false;
      return result.finally(watchForOwnLock(attempt, 'own-connection', () => args[0], isBlocked));
    });
  };
  interceptMethods(db, () => ({ query, exec: query, transaction: query }));
}
