/** Sends one SASL message and resolves with the broker's response. */
export type SendMessage = (message: Uint8Array) => Promise<Buffer>;

/** Runs a mechanism's exchange and rejects if it fails. `send` rejects when the broker returns an error. */
export type Authenticate = (send: SendMessage) => Promise<void>;

/** The SASL exchange is malformed or demands excessive work. */
export class SaslError extends Error {
  override readonly name = 'SaslError';
}
