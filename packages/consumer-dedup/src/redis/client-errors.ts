import { DedupError, StoreSetupError } from '../model/errors.ts';

/** Authentication and ACL errors, which retries cannot fix. */
const authErrors = /^(NOAUTH|WRONGPASS|NOPERM)\b/;
/** The server echoes the arguments of an unknown command, which may include credentials. */
const repeatedArguments = /,? with args beginning with:.*$/s;

/**
 * Strips an error down to its message: ioredis attaches the command and its arguments, and those of
 * a failed AUTH include the password. A Cluster error also carries the last node's error.
 */
export function withoutCommand(error: unknown): unknown {
  if (!(error instanceof Error) || error instanceof DedupError) return error;
  const node = 'lastNodeError' in error && error.lastNodeError instanceof Error ? [error.lastNodeError.message] : [];
  const message = [error.message, ...node].map((each) => each.replace(repeatedArguments, '')).join(': ');
  if (authErrors.test(node[0] ?? message)) {
    return new StoreSetupError(
      `Redis rejected this client: ${message.trim()}; check its username, password and ACL permissions`,
    );
  }
  return Object.assign(new Error(message), { name: error.name });
}
