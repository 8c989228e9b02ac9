/** Our statements run as the role that began the transaction, whichever role the application has set since. */
import { memoized, type Statement } from '../model/statement.ts';
import type { SettingChanges } from '../session/session-host.ts';

const quoted = (role: string): string => (role === 'none' ? 'NONE' : `"${role.replaceAll('"', '""')}"`);
const setLocalRole = memoized(
  (role: string): Statement => ({ sql: `SET LOCAL ROLE ${quoted(role)}`, isFrequent: true }),
);

/**
 * Returns the statements that switch back to `role`. The switch lasts until the transaction ends. If the application may have changed the
 * role for the whole Postgres session (`mayOutlast`), the switch is made for the session too.
 */
export function restoreRole(role: string, { mayOutlast, mayChangeUser }: SettingChanges): Statement[] {
  // We use SET LOCAL where possible, because RDS Proxy pins a session to its connection once it runs a plain SET.
  const restore = mayOutlast ? { sql: `SET ROLE ${quoted(role)}` } : setLocalRole(role);
  return mayChangeUser
    ? [{ sql: `SET${mayOutlast ? '' : ' LOCAL'} SESSION AUTHORIZATION DEFAULT` }, restore]
    : [restore];
}

/**
 * Returns the statements to send before and after one of ours. The first list saves the application's role and switches to `role`, and the
 * second switches back.
 */
export function aroundOwn(role: string, changes: SettingChanges): readonly [Statement[], Statement[]] {
  // Setting `session_authorization` resets `role`, so `session_authorization` must be restored first.
  const settings = changes.mayChangeUser ? ['session_authorization', 'role'] : ['role'];
  const copy = (from: string, to: string): Statement[] =>
    settings.map((name) => ({
      sql: `SELECT pg_catalog.set_config('${to}${name}', pg_catalog.current_setting('${from}${name}'), true)`,
    }));
  return [[...copy('', 'sendonce.'), ...restoreRole(role, { ...changes, mayOutlast: false })], copy('sendonce.', '')];
}
