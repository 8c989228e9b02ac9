import { warn } from '../model/logger.ts';
import type { Settings } from '../options.ts';

const warned = new WeakSet<Settings>();

export function warnOfLateLock(settings: Settings): void {
  if (warned.has(settings)) return;
  warned.add(settings);
  const what = `${settings.namespace}: a handler's LOCK TABLE comes too late. Claiming the key has taken the transaction's snapshot, so the handler does not see what was committed while it waited for the lock. Lock at read committed, or run every writer at serializable`;
  warn(settings, 'SENDONCE_LATE_LOCK', what);
}
