import { fieldOf, messageOf, withSummary } from '@sendonce/foundation';
import { DedupError, StoreSetupError } from '../model/errors.ts';

/** Matches authentication and ACL errors, which retries cannot fix. */
const authErrors = /^(NOAUTH|WRONGPASS|NOPERM)\b/;
/** Matches the end of an "unknown command" error, where the server echoes the arguments. They may include credentials. */
const repeatedArguments = /,? with args beginning with:.*$/s;

/** Whether Redis has sent this error, as opposed to the client library. */
export function isReply(error: unknown): boolean {
  return fieldOf(error, 'name') === 'ReplyError';
}

/** Whether Redis takes no writes at present, whatever their keys. */
export function refusesAllWrites(error: unknown): boolean {
  return /\b(?:OOM|READONLY|LOADING|NOREPLICAS|MISCONF|MASTERDOWN|BUSY)\b/.test(messageOf(error));
}

/**
 * Returns a copy of an ioredis error with only its name and message. ioredis attaches the command and its arguments to an error, and those
 * of a failed AUTH include the password. For a Cluster error, the message of the last node's error is appended. An authentication error
 * becomes a {@link StoreSetupError}.
 */
export function withoutCommand(error: unknown): unknown {
  if (!(error instanceof Error) || error instanceof DedupError) return error;
  const node = 'lastNodeError' in error && error.lastNodeError instanceof Error ? [error.lastNodeError.message] : [];
  const message = [error.message, ...node].map((each) => each.replace(repeatedArguments, '')).join(': ');
  const [refusal] = authErrors.exec(node[0] ?? message) ?? [];
  if (refusal !== undefined) {
    const describe = (quote: string): string =>
      `Redis rejected this client: ${quote}; check its username, password and ACL permissions`;
    return withSummary(new StoreSetupError(describe(message.trim())), describe(refusal));
  }
  const advice = message.startsWith('MOVED ')
    ? ": another node of the cluster has this key; use ioredis's Cluster"
    : '';
  return Object.assign(new Error(message + advice), { name: error.name });
}
