import { createHash, createHmac, pbkdf2, randomBytes, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import { type Authenticate, SaslError } from './mechanism.ts';

const digests = { 'SCRAM-SHA-256': 'sha256', 'SCRAM-SHA-512': 'sha512' } as const;

export type ScramMechanism = keyof typeof digests;

const derive = promisify(pbkdf2);
const digestBytes = { sha256: 32, sha512: 64 } as const;
/** No channel binding and no authorization identity. */
const gs2Header = 'n,,';
const nonceBytes = 24;

/** Fewer iterations make the proof too cheap to brute-force (RFC 5802 and 7677; Kafka clients use the same minimum). */
export const minIterations = 4_096;
/**
 * Kafka allows up to 16,384. This many takes some tenths of a second on the thread pool shared with file I/O and DNS.
 */
export const maxIterations = 100_000;

// RFC 5802, section 7. A mandatory extension (`m=`) would come first, so this pattern rejects it.
const serverFirst =
  /^r=(?<nonce>[\x21-\x2b\x2d-\x7e]+),s=(?<salt>[A-Za-z0-9+/]+={0,2}),i=(?<iterations>\d{1,10})(?:,.*)?$/s;
const serverFinal = /^(?:v=(?<signature>[A-Za-z0-9+/]+={0,2})|e=(?<refusal>[^,]*))(?:,.*)?$/s;

const escaped = (username: string) => username.replaceAll('=', '=3D').replaceAll(',', '=2C');

/**
 * SCRAM (RFC 5802): client and broker each prove knowledge of the password without sending it. `nonce` lets tests use
 * the RFC's examples.
 */
export function scram(
  mechanism: ScramMechanism,
  username: string,
  password: string,
  nonce = randomBytes(nonceBytes).toString('base64'),
): Authenticate {
  const digest = digests[mechanism];
  const hmac = (key: Uint8Array, text: string) => createHmac(digest, key).update(text).digest();
  return async (send) => {
    const clientFirst = `n=${escaped(username)},r=${nonce}`;
    const challenge = (await send(Buffer.from(gs2Header + clientFirst))).toString();
    const { salt, iterations, nonce: bothNonces } = readChallenge(challenge, nonce);
    const salted = await derive(password, salt, iterations, digestBytes[digest], digest);

    const withoutProof = `c=${Buffer.from(gs2Header).toString('base64')},r=${bothNonces}`;
    const all = `${clientFirst},${challenge},${withoutProof}`;
    const clientKey = hmac(salted, 'Client Key');
    const signature = hmac(createHash(digest).update(clientKey).digest(), all);
    const proof = Buffer.from(clientKey.map((byte, i) => byte ^ signature[i]!));
    const response = (await send(Buffer.from(`${withoutProof},p=${proof.toString('base64')}`))).toString();

    const expected = hmac(hmac(salted, 'Server Key'), all);
    const given = readSignature(response);
    if (given.length !== expected.length || !timingSafeEqual(given, expected))
      throw new SaslError(
        'the broker’s SCRAM signature is invalid: it did not prove that it knows the password and may be an impostor',
      );
  };
}

export interface ScramChallenge {
  readonly salt: Buffer;
  readonly iterations: number;
  /** The client nonce followed by the server's. */
  readonly nonce: string;
}

/** Parses the server-first message. Throws {@link SaslError}. */
export function readChallenge(challenge: string, ourNonce: string): ScramChallenge {
  const { nonce, salt, iterations } = serverFirst.exec(challenge)?.groups ?? {};
  if (nonce === undefined) throw new SaslError('the broker’s first SCRAM message is malformed');
  if (!nonce.startsWith(ourNonce) || nonce.length === ourNonce.length)
    throw new SaslError('the broker’s SCRAM nonce does not extend the client nonce');
  const count = Number(iterations);
  if (count < minIterations || count > maxIterations) {
    throw new SaslError(
      `the broker requires ${count} SCRAM iterations, but only ${minIterations} to ${maxIterations} are accepted: recreate the user’s credentials with a count in that range`,
    );
  }
  return { salt: Buffer.from(salt!, 'base64'), iterations: count, nonce };
}

/** Parses the server-final message. Throws {@link SaslError}. */
export function readSignature(response: string): Buffer {
  const { refusal, signature } = serverFinal.exec(response)?.groups ?? {};
  if (refusal !== undefined) throw new SaslError(`the broker returned the SCRAM error "${refusal}"`);
  return Buffer.from(signature ?? '', 'base64');
}
