/** Our statements run as the role that began the transaction, whichever role the application has set since. */
import { memoized, type Statement } from '../model/statement.ts';

/**
 * How far a statement of the application may have changed the Postgres role. We always assume that it has changed the role until the end of
 * the transaction, since any function can do that without the SQL text showing it. These flags cover changes that go further.
 */
export interface SettingChanges {
  /** Whether the change may outlast the transaction, as SET ROLE without LOCAL does. */
  readonly mayOutlast: boolean;
  /** Whether the statement may have changed the session's user, as SET SESSION AUTHORIZATION does. */
  readonly mayChangeUser: boolean;
}

const sessionSetting = /\bset\s+(?:session\s+)?(?:role|authorization)\b|\breset\s|\bset_config\b/i;
const noChanges: SettingChanges = { mayOutlast: false, mayChangeUser: false };

/** Adds a statement to the changes so far. `setting` is its text if it looks like SET, RESET or `set_config`. */
export function changesAfter(before: SettingChanges | null, setting: string | null): SettingChanges {
  if (setting === null) return before ?? noChanges;
  return {
    mayOutlast: before?.mayOutlast || sessionSetting.test(setting),
    mayChangeUser: before?.mayChangeUser || /session.authorization/i.test(setting),
  };
}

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
