import { TransportError } from '@sendonce/foundation';
import { MalformedMessageError } from '@sendonce/kafka-protocol';
import { certificateAdvice } from './connection/certificate-advice.ts';
import type { DialOptions } from './dial.ts';
import { FrameLengthError } from './protocol/frame-reader.ts';
import { SaslError } from './sasl/mechanism.ts';
import { withAdvice } from './settings-notes.ts';
import type { TextGuard } from './text-guard.ts';

export interface OpeningFailure {
  readonly error: Error;
  readonly address: string;
  readonly ssl: DialOptions['ssl'];
  readonly sasl: object | undefined;
  readonly texts: TextGuard;
  /** Ends the error if the TLS handshake has failed. */
  readonly settingsAdvice?: string | undefined;
}

/** Names of the errors that mean invalid credentials, including the one thrown by kafkajs SASL plug-ins. */
const refusalNames = new Set(['CredentialsRefusedError', 'KafkaJSSASLAuthenticationError']);

/**
 * Builds the error for a failed connection attempt. The cause is a copy with only the message and code, because the
 * original may reference credentials.
 */
export function describeOpeningFailure(failure: OpeningFailure): TransportError {
  const { error, address, ssl, sasl, texts, settingsAdvice } = failure;
  const text = texts.clean(error.message);
  const cause = Object.assign(new Error(text), { code: (error as NodeJS.ErrnoException).code });
  if (refusalNames.has(error.name)) {
    return new TransportError(
      `${address} rejected the credentials: ${text}. Check the mechanism, username and secret in \`sasl\`.${whiteSpaceHint(sasl)}`,
      { sent: 'no', code: 'AUTHENTICATION_FAILED', retriable: false, cause },
    );
  }
  const isMalformed = error instanceof FrameLengthError || error instanceof MalformedMessageError;
  const remedy = pemHint(error, ssl) || hint(error, Boolean(ssl));
  const isAboutTls = remedy !== '' || /SSL|TLS|CERT/.test(cause.code ?? '');
  return new TransportError(
    withAdvice(`Failed to connect to ${address}: ${text}${remedy}.`, isAboutTls ? settingsAdvice : undefined),
    {
      sent: 'no',
      code: isMalformed ? 'MALFORMED_REPLY' : 'CONNECTION_FAILED',
      cause,
    },
  );
}

/** White space is legal in credentials and so is never removed, but it is more often left over from a file. */
function whiteSpaceHint(sasl: object = {}): string {
  const [padded] = Object.entries(sasl).find(([, value]) => typeof value === 'string' && value !== value.trim()) ?? [];
  return padded === undefined ? '' : ` \`sasl.${padded}\` begins or ends with white space or a line break.`;
}

/** Node ignores a `ca` that is not PEM, and reports such a `cert` or `key` in OpenSSL's terms. */
function pemHint(error: Error, ssl: DialOptions['ssl']): string {
  const { code = '' } = error as NodeJS.ErrnoException;
  if (typeof ssl !== 'object' || !/CERT|SIGNATURE|OSSL/.test(code)) return '';
  const isNotPem = (value: unknown): boolean =>
    (typeof value === 'string' || Buffer.isBuffer(value)) && value.length > 0 && !value.includes('-----END ');
  const field = (['cert', 'key', 'ca'] as const).find((name) => [ssl[name]].flat().some(isNotPem));
  if (field === undefined) return '';
  return `. \`ssl.${field}\` is not PEM: pass the text from -----BEGIN to -----END, not a file name, its first line or Base64`;
}

function hint(error: Error, usesTls: boolean): string {
  if (error instanceof SaslError) return '';
  const advice = certificateAdvice(error);
  if (advice !== null) return `. ${advice}`;
  const { code } = error as NodeJS.ErrnoException;
  if (
    usesTls &&
    (code === 'ERR_SSL_WRONG_VERSION_NUMBER' ||
      code === 'EPROTO' ||
      error.message.includes('before secure TLS connection'))
  )
    return '. The listener does not use TLS: remove `ssl` and any SSL:// in `brokers`, or use the port of the TLS listener';
  if ((error.message.includes('closed') || code === 'ECONNRESET') && !usesTls)
    return '. TLS listeners close plaintext connections: if this listener requires TLS, set `ssl`';
  return '';
}
