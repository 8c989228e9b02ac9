import { ConfigError } from '@sendonce/foundation';
import type * as node from './listen.ts';

/** Replaces `listen.ts` under the `browser` condition. */
export const listen: typeof node.listen = async () => {
  throw new ConfigError('listen() is not available in a browser. Use cluster.transport() instead.', []);
};
