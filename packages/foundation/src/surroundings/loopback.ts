const loopbackHost = /^(localhost|(::ffff:)?127(\.\d+){3}|\[?::1\]?)$/i;

export function isLoopback(host: string): boolean {
  return loopbackHost.test(host);
}
