/** Our statements run as the role that began the transaction, whichever role the application has set since. */
import { memoized, type Statement } from '../model/statement.ts';
import type { SettingChanges } from '../session/session-host.ts';

const quoted = (role: string): string => (role === 'none' ? 'NONE' : `"${role.replaceAll('"', '""')}"`);
const setLocalRole = memoized(
  (role: string): Statement => ({ sql: `SET LOCAL ROLE ${quoted(role)}`, isFrequent: true }),
);

/** For the rest of the transaction; for the rest of the session if the application's change may last as long. */
export function restoreRole(role: string, { mayOutlast, mayChangeUser }: SettingChanges): Statement[] {
  // RDS Proxy pins a session that runs SET without LOCAL.
  const restore = mayOutlast ? { sql: `SET ROLE ${quoted(role)}` } : setLocalRole(role);
  return mayChangeUser
    ? [{ sql: `SET${mayOutlast ? '' : ' LOCAL'} SESSION AUTHORIZATION DEFAULT` }, restore]
    : [restore];
}

/** The statements to send before and after ours, so that the application keeps its role. */
export function aroundOwn(role: string, changes: SettingChanges): readonly [Statement[], Statement[]] {
  // Setting the first resets the second.
  const settings = changes.mayChangeUser ? ['session_authorization', 'role'] : ['role'];
  const copy = (from: string, to: string): Statement[] =>
    settings.map((name) => ({
      sql: `SELECT pg_catalog.set_config('${to}${name}', pg_catalog.current_setting('${from}${name}'), true)`,
    }));
  return [[...copy('', 'sendonce.'), ...restoreRole(role, { ...changes, mayOutlast: false })], copy('sendonce.', '')];
}
