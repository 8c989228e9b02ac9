import {
  type Api,
  apiVersions,
  type Fields,
  type Given,
  MalformedMessageError,
  saslAuthenticate,
  saslHandshake,
  type ValueOf,
} from '@sendonce/kafka-protocol';
import { protocolErrorCodes, protocolErrorName } from '@sendonce/producer-core/transport';
import type { OpenConnection } from '../connection/connection-opener.ts';
import { offeredVersions } from '../protocol/api-versions.ts';
import { FrameReader, maxShortFrameBytes } from '../protocol/frame-reader.ts';
import type { Authenticate } from './mechanism.ts';

/** The broker said no to the credentials, or to their mechanism. */
export class CredentialsRefusedError extends Error {
  override readonly name = 'CredentialsRefusedError';
}

const refusals = new Set<number>([
  protocolErrorCodes.SASL_AUTHENTICATION_FAILED,
  protocolErrorCodes.UNSUPPORTED_SASL_MECHANISM,
  protocolErrorCodes.ILLEGAL_SASL_STATE,
]);

/** A session that ends sooner would have us do nothing but log in. */
const shortestSessionMs = 1_000;

/** As much as brokers take of a client's by default (`sasl.server.max.receive.size`). Kerberos' tickets are long. */
const maxMechanismFrameBytes = 512 * 1024;

/** From version 1 on the mechanism's messages travel in SaslAuthenticate requests, with errors that say something (KIP-152). */
const handshakeVersion = 1;

type Wire = Pick<OpenConnection, 'socket' | 'onData'>;

export interface Login {
  /** In capitals, as listeners name it. */
  readonly mechanism: string;
  readonly authenticate: Authenticate;
  readonly clientId: string;
}

/**
 * Logs in on a connection on which nothing was said yet, and resolves with how long the broker lets the session live (KIP-368), 0 for
 * ever. Whoever calls it bounds the time, and watches the socket: when that ends, this promise stays as it is.
 */
export async function logIn(connection: Wire, { mechanism, authenticate, clientId }: Login): Promise<number> {
  const exchange = new Exchange(connection, clientId);
  // Version 0 is understood by all of them.
  const { apiKeys } = await exchange.ask(apiVersions, 0, {});
  const newest = offeredVersions(apiKeys).get(saslAuthenticate.key)?.max;
  if (newest === undefined) throw new Error('the listener has no SaslAuthenticate request (Kafka 1.0)');
  const version = Math.min(newest, saslAuthenticate.versions.max);

  const { errorCode, mechanisms } = await exchange.ask(saslHandshake, handshakeVersion, { mechanism });
  if (errorCode !== 0) throw refusal(errorCode, `it offers ${mechanisms.join(', ') || 'no mechanism'}`);

  let sessionLifetimeMs = 0;
  let refused: Error | null = null;
  try {
    await authenticate(async (message) => {
      const reply = await exchange.ask(saslAuthenticate, version, { authBytes: message });
      if (reply.errorCode !== 0) {
        refused = refusal(reply.errorCode, reply.errorMessage);
        throw refused;
      }
      // Mechanisms with several rounds have one each; the last counts.
      sessionLifetimeMs = Math.max(0, Number(reply.sessionLifetimeMs));
      return Buffer.from(reply.authBytes);
    });
  } catch (error) {
    // A mechanism of somebody else may have put an error of its own in its place.
    throw refused ?? error;
  }
  return sessionLifetimeMs === 0 ? 0 : Math.max(shortestSessionMs, sessionLifetimeMs);
}

function refusal(errorCode: number, details: string | null): Error {
  const text = `${protocolErrorName(errorCode)} (${errorCode})${details ? `: ${details}` : ''}`;
  return refusals.has(errorCode) ? new CredentialsRefusedError(text) : new Error(`the broker answered ${text}`);
}

/** One request at a time, and its answer. What makes no sense ends the connection; the caller watches for that. */
class Exchange {
  readonly #connection: Wire;
  readonly #clientId: string;
  readonly #frames = new FrameReader(
    (frame) => this.#onReply(frame),
    () => this.#longestReplyBytes,
  );
  #longestReplyBytes = maxShortFrameBytes;
  #correlationId = 0;
  #answer: ((frame: Buffer) => void) | null = null;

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

  ask<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: Given<ValueOf<Q>>,
  ): Promise<ValueOf<R>> {
    const header = { correlationId: ++this.#correlationId, clientId: this.#clientId };
    const request = Buffer.concat(api.encodeRequest(version, header, body));
    this.#longestReplyBytes = api.key === saslAuthenticate.key ? maxMechanismFrameBytes : maxShortFrameBytes;
    return new Promise((resolve) => {
      // The next bytes that arrive overwrite these.
      this.#answer = (frame) => resolve(api.decodeResponse(version, Buffer.from(frame)).body);
      this.#connection.socket.write(request);
    });
  }

  #onReply(frame: Buffer): void {
    const answer = this.#answer;
    if (!answer || frame.readInt32BE(0) !== this.#correlationId)
      throw new MalformedMessageError('a reply came to a request that was not made');
    answer(frame);
    this.#answer = null;
  }
}
