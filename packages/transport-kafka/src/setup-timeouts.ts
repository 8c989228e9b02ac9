import type { SetupTimeouts } from './connection/connection-setup.ts';
import type { ResolvedOptions } from './options.ts';

/** What the socket and the login each get at least, however short `requestTimeoutMs` is. */
const shortestMs = 5_000;

/** Each step of a connection's setup gets the request timeout, unless the user has limited that step. */
export function setupTimeouts({
  connectionTimeoutMs,
  limitsHandshake,
  authenticationTimeoutMs,
  requestTimeoutMs,
  connectionOpener,
  sasl,
}: ResolvedOptions): SetupTimeouts {
  const mayLogIn = sasl !== undefined || connectionOpener !== undefined;
  const ownMs = (connectionTimeoutMs ?? shortestMs) + (mayLogIn ? (authenticationTimeoutMs ?? shortestMs) : 0);
  if (limitsHandshake) return { openTimeoutMs: ownMs, handshakeTimeoutMs: ownMs };
  const handshakeTimeoutMs = Math.max(requestTimeoutMs, ownMs);
  // With `sasl`, the built-in opener applies `connectionTimeoutMs` to the socket alone.
  const isLimited =
    (mayLogIn && authenticationTimeoutMs !== undefined) || (sasl === undefined && connectionTimeoutMs !== undefined);
  return { openTimeoutMs: isLimited ? ownMs : handshakeTimeoutMs, handshakeTimeoutMs };
}
