/** Advice by Node's error code. The first match counts. A TLS alert comes from the broker, so it concerns the client's certificate. */
const adviceByCode: readonly (readonly [code: RegExp, advice: string])[] = [
  [
    /^ERR_TLS_CERT_ALTNAME_INVALID$/,
    "The certificate does not match the host name: use a name from the certificate in `brokers` and in the brokers' advertised listeners",
  ],
  [
    /ALERT.*(CERTIFICATE|UNKNOWN_CA)/,
    "The broker refused the client's certificate, or got none: check `ssl.cert` and `ssl.key`, and that the certificate is current and signed by a CA that the broker trusts",
  ],
  [
    /^CERT_(HAS_EXPIRED|NOT_YET_VALID)$/,
    "Check the dates of the broker's certificates and of `ssl.ca`, and this host's clock",
  ],
  [
    /SELF_SIGNED|ISSUER_CERT|(CERT|LEAF)_SIGNATURE|CERT_UNTRUSTED/,
    'The certificate is not signed by a CA that Node trusts: pass the CA certificate as `ssl.ca`',
  ],
];

/** Returns the remedy for an error about a certificate, or `null` if none is known. */
export function certificateAdvice({ code = '' }: NodeJS.ErrnoException): string | null {
  return adviceByCode.find(([pattern]) => pattern.test(code))?.[1] ?? null;
}
