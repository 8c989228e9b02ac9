import {
  type Api,
  apiVersions,
  type Fields,
  type Given,
  MalformedMessageError,
  protocolErrorCodes,
  protocolErrorName,
  saslAuthenticate,
  saslHandshake,
  type ValueOf,
} from '@sendonce/kafka-protocol';
import type { OpenConnection } from '../connection/connection-opener.ts';
import { offeredVersions } from '../protocol/api-versions.ts';
import { FrameReader, maxShortFrameBytes } from '../protocol/frame-reader.ts';
import type { Authenticate } from './mechanism.ts';

/** The broker rejected the credentials or the mechanism. */
export class CredentialsRefusedError extends Error {
  override readonly name = 'CredentialsRefusedError';
}

const authenticationErrors = new Set<number>([
  protocolErrorCodes.SASL_AUTHENTICATION_FAILED,
  protocolErrorCodes.UNSUPPORTED_SASL_MECHANISM,
  protocolErrorCodes.ILLEGAL_SASL_STATE,
]);

/** Amazon MSK reports its limit on new connections as SASL_AUTHENTICATION_FAILED. A later attempt succeeds. */
const connectionRateLimit = /too many connect/i;

/** A shorter session would cause constant re-authentication. */
const shortestSessionMs = 1_000;

/** The broker's default `sasl.server.max.receive.size`. Kerberos tickets are large. */
const maxMechanismFrameBytes = 512 * 1024;

/** From v1, SASL messages are wrapped in SaslAuthenticate requests, which return error details (KIP-152). */
const handshakeVersion = 1;

type Wire = Pick<OpenConnection, 'socket' | 'onData'>;

export interface Login {
  /** In upper case, as the listener names it. */
  readonly mechanism: string;
  readonly authenticate: Authenticate;
  readonly clientId: string;
  /** Called whenever a step of the login has ended. */
  readonly onProgress?: (() => void) | undefined;
}

/**
 * Authenticates a new connection and resolves with the session lifetime (KIP-368), or 0 if unlimited. The caller must
 * enforce a timeout and watch the socket: this promise does not settle when the socket closes.
 */
export async function logIn(
  connection: Wire,
  { mechanism, authenticate, clientId, onProgress }: Login,
): Promise<number> {
  const exchange = new Exchange(connection, clientId);
  // Every broker supports v0.
  const { apiKeys } = await exchange.request(apiVersions, 0, {});
  const newest = offeredVersions(apiKeys).get(saslAuthenticate.key)?.max;
  if (newest === undefined)
    throw new Error('the broker does not support SaslAuthenticate, which requires Kafka 1.0 or later');
  const version = Math.min(newest, saslAuthenticate.versions.max);

  onProgress?.();
  const { errorCode, mechanisms } = await exchange.request(saslHandshake, handshakeVersion, { mechanism });
  if (errorCode !== 0) throw saslError(errorCode, `the listener offers ${mechanisms.join(', ') || 'no mechanism'}`);

  onProgress?.();
  let sessionLifetimeMs = 0;
  let refused: Error | null = null;
  try {
    await authenticate(async (message) => {
      onProgress?.();
      const reply = await exchange.request(saslAuthenticate, version, { authBytes: message });
      if (reply.errorCode !== 0) {
        refused = saslError(reply.errorCode, reply.errorMessage);
        throw refused;
      }
      // Each round reports a lifetime; the last one applies.
      sessionLifetimeMs = Math.max(0, Number(reply.sessionLifetimeMs));
      return Buffer.from(reply.authBytes);
    });
  } catch (error) {
    // A custom mechanism may have replaced the broker's error with its own.
    throw refused ?? error;
  }
  return sessionLifetimeMs === 0 ? 0 : Math.max(shortestSessionMs, sessionLifetimeMs);
}

function saslError(errorCode: number, details: string | null): Error {
  const text = `${protocolErrorName(errorCode)} (${errorCode})${details ? `: ${details}` : ''}`;
  return authenticationErrors.has(errorCode) && !connectionRateLimit.test(text)
    ? new CredentialsRefusedError(text)
    : new Error(`the broker returned ${text}`);
}

/** Sends one request at a time. A malformed response destroys the socket, which the caller watches. */
class Exchange {
  readonly #connection: Wire;
  readonly #clientId: string;
  readonly #frames = new FrameReader(
    (frame) => this.#onReply(frame),
    () => this.#maxResponseBytes,
  );
  #maxResponseBytes = maxShortFrameBytes;
  #correlationId = 0;
  #onResponse: ((frame: Buffer) => void) | null = null;

  constructor(connection: Wire, clientId: string) {
    this.#connection = connection;
    this.#clientId = clientId;
    connection.onData((chunk) => {
      try {
        this.#frames.push(chunk);
      } catch (error) {
        connection.socket.destroy(error as Error);
      }
    });
  }

  request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: Given<ValueOf<Q>>,
  ): Promise<ValueOf<R>> {
    const header = { correlationId: ++this.#correlationId, clientId: this.#clientId };
    const frame = Buffer.concat(api.encodeRequest(version, header, body));
    this.#maxResponseBytes = api.key === saslAuthenticate.key ? maxMechanismFrameBytes : maxShortFrameBytes;
    return new Promise((resolve) => {
      // Copied, because the read buffer is reused.
      this.#onResponse = (frame) => resolve(api.decodeResponse(version, Buffer.from(frame)).body);
      this.#connection.socket.write(frame);
    });
  }

  #onReply(frame: Buffer): void {
    const onResponse = this.#onResponse;
    if (!onResponse || frame.readInt32BE(0) !== this.#correlationId)
      throw new MalformedMessageError('received a response with an unexpected correlation ID');
    onResponse(frame);
    this.#onResponse = null;
  }
}
