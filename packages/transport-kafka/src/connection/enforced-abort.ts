import type { Runtime, TimerHandle } from '@sendonce/foundation';
import type { ConnectionOpener, OpenConnection } from './connection-opener.ts';
import { reset } from './reset.ts';

// A link opens no new connection until its opener has settled. A user's opener that ignores its signal, for example while it waits for a
// token, would thus block the link for good.

/** How long an aborted opener has to reject with its own error, which says more than the signal's reason. */
const graceMs = 1_000;

/** Returns an opener that rejects soon after its signal aborts, and closes any connection that `opener` returns later. */
export function withEnforcedAbort(opener: ConnectionOpener, clock: Runtime): ConnectionOpener {
  return {
    open: async (address, signal, onProgress) => {
      const { promise, resolve, reject } = Promise.withResolvers<OpenConnection>();
      const opening = opener.open(address, signal, onProgress);
      opening.then(resolve, reject);
      let timer: TimerHandle | null = null;
      const onAbort = (): void => {
        timer = clock.schedule(graceMs, () => {
          reject(signal.reason);
          opening.then(discard).catch(() => {});
        });
      };
      signal.addEventListener('abort', onAbort, { once: true });
      try {
        return await promise;
      } finally {
        signal.removeEventListener('abort', onAbort);
        if (timer !== null) clock.cancel(timer);
      }
    },
  };
}

function discard({ socket, tcpSocket = socket }: OpenConnection): void {
  socket.on('error', () => {});
  reset(tcpSocket);
  socket.destroy();
}
