/** PostgreSQL's error codes that something here depends on. */
const retryStates = new Set(['40001', '40P01']);
export const lockNotAvailable = '55P03';
export const transactionAborted = '25P02';
const idleInTransactionTimeout = '25P03';
export const insufficientPrivilege = '42501';
export const readOnlyTransaction = '25006';
/** Connection exceptions and server shutdown: the last request may have been executed. */
const connectionStates = /^(08|57P)/;
/** System and internal errors, which poolers also use for their own. Only Postgres names the routine that raised one. */
const poolerStates = /^(58|XX)/;
const unknownStatement = '26000';
/** Of the names of the statements that we prepare. */
export const statementPrefix = 'sendonce_';
const maxCauses = 10;

/** The SQLSTATE of an error that the database itself sent. */
export function sqlState(error: unknown): string | null {
  if (typeof error !== 'object' || error === null || !('code' in error)) return null;
  const { code } = error;
  if (typeof code !== 'string' || !/^[0-9A-Z]{5}$/.test(code)) return null;
  // EPIPE, EPERM and other system errors have the same form. No class of PostgreSQL's own starts with E.
  return code.startsWith('E') && !('severity' in error) ? null : code;
}

/** Whether the database asks for a fresh transaction, in the error itself or, where a library wraps it, in a cause. */
export function wantsRetry(error: unknown): boolean {
  return hasState(error, (state) => retryStates.has(state)) || isStatementLost(error);
}

/** Whether the session lacks a statement that we had prepared. The next attempt does without. */
export function isStatementLost(error: unknown): boolean {
  return hasState(error, (state, message) => state === unknownStatement && message.includes(statementPrefix));
}

/** Whether the database aborted the transaction for inactivity. */
export function isLeaseLost(error: unknown): boolean {
  return hasState(error, (state) => state === idleInTransactionTimeout);
}

function hasState(error: unknown, matches: (state: string, message: string) => boolean): boolean {
  let at = error;
  for (let depth = 0; depth < maxCauses && typeof at === 'object' && at !== null; depth++) {
    const state = sqlState(at);
    // Handlers' errors pass through here, and other systems have codes such as 40001 too.
    if (state !== null && matches(state, String((at as Error).message)) && 'severity' in at) return true;
    at = 'cause' in at ? at.cause : null;
  }
  return false;
}

/**
 * Whether the database rejected the request, so that nothing was committed. Otherwise the outcome
 * is unknown.
 */
export function isRefusal(error: unknown): boolean {
  const state = sqlState(error);
  if (state === null || connectionStates.test(state)) return false;
  // The second is pg-native's name.
  const { routine, sourceFunction } = error as Readonly<Record<string, unknown>>;
  return !poolerStates.test(state) || Boolean(routine ?? sourceFunction);
}
