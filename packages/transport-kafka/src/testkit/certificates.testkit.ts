import { execFileSync } from 'node:child_process';

/** A private key and its self-signed certificate. */
export interface Identity {
  readonly key: string;
  readonly cert: string;
}

const keyKinds = { ec: 'ec -pkeyopt ec_paramgen_curve:prime256v1', ed25519: 'ed25519' };

/** `altNames` is in OpenSSL's form, such as `DNS:kafka.test`. */
export function createIdentity(name: string, altNames = 'IP:127.0.0.1', kind: keyof typeof keyKinds = 'ec'): Identity {
  const request = `req -x509 -newkey ${keyKinds[kind]} -nodes -keyout - -days 2 -subj /CN=${name} -addext subjectAltName=${altNames}`;
  // OpenSSL ends its lines with CRLF on Windows.
  const pem = execFileSync('openssl', request.split(' '), { encoding: 'utf8', stdio: 'pipe' }).replaceAll('\r', '');
  const start = pem.indexOf('-----BEGIN CERTIFICATE');
  return { key: pem.slice(0, start), cert: pem.slice(start) };
}
