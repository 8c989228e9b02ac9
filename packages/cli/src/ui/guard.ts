import { hash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { SendonceError } from '@sendonce/foundation';

/** A request that is not carried out. */
export class Refusal extends SendonceError {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message, { code: 'UI_REFUSED' });
    this.status = status;
  }
}

/** Any other name may be a site's own, pointed at this machine. The port is free, since a tunnel changes it. */
const loopbackHost = /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/;

const isSame = (given: string, secret: string): boolean =>
  timingSafeEqual(hash('sha256', given, 'buffer'), hash('sha256', secret, 'buffer'));

/**
 * Returns what follows the token in the request's URL. The token is in the path rather than in a cookie, which the browser would also
 * send to other ports.
 * @throws {Refusal}
 */
export function admit({ method, url = '', headers }: IncomingMessage, token: string): string {
  const { host = '', origin } = headers;
  if (!loopbackHost.test(host)) throw new Refusal(403, 'The Host header must be 127.0.0.1 or localhost.');
  // Browsers omit it only from a GET.
  if (origin === undefined ? method !== 'GET' : origin !== `http://${host}`)
    throw new Refusal(403, 'The Origin header must be that of the page.');
  const [, given = '', rest = ''] = /^\/([^/]*)\/(.*)$/.exec(url) ?? [];
  if (!isSame(given, token))
    throw new Refusal(403, 'Open the whole URL that "sendonce ui" printed. Its token changes at each start.');
  return rest;
}
