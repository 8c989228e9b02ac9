import { createHash, createHmac, pbkdf2Sync, randomBytes, timingSafeEqual } from 'node:crypto';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';

const { ILLEGAL_SASL_STATE, NONE, SASL_AUTHENTICATION_FAILED, UNSUPPORTED_SASL_MECHANISM } = protocolErrorCodes;

const scramDigests: ReadonlyMap<string, 'sha256' | 'sha512'> = new Map([
  ['SCRAM-SHA-256', 'sha256'],
  ['SCRAM-SHA-512', 'sha512'],
]);

/** The default of Kafka's tools and the minimum that clients accept. */
const iterations = 4_096;

type State =
  | { readonly name: 'nobody' }
  | { readonly name: 'chosen'; readonly mechanism: string }
  | { readonly name: 'challenged'; readonly check: (response: string) => Buffer | null }
  | { readonly name: 'known' }
  | { readonly name: 'refused' };

export interface LoginResponse {
  readonly errorCode: number;
  readonly authBytes: Buffer;
}

const digestOf = (text: string): Buffer => createHash('sha256').update(text).digest();

/** SASL state of one connection. Passwords are kept in plain text, in memory only. */
export class Login {
  readonly mechanisms: readonly string[] = ['PLAIN', ...scramDigests.keys()];
  readonly #users: ReadonlyMap<string, string>;
  #state: State = { name: 'nobody' };

  constructor(users: ReadonlyMap<string, string>) {
    this.#users = users;
  }

  get isDone(): boolean {
    return this.#state.name === 'known';
  }

  /** The client chooses a mechanism. Returns an error code. */
  choose(mechanism: string): number {
    if (this.#state.name !== 'nobody') return ILLEGAL_SASL_STATE;
    if (!this.mechanisms.includes(mechanism)) return UNSUPPORTED_SASL_MECHANISM;
    this.#state = { name: 'chosen', mechanism };
    return NONE;
  }

  /** Handles the client's next SASL message. */
  receive(message: Buffer): LoginResponse {
    const state = this.#state;
    if (state.name === 'challenged') return this.#end(state.check(message.toString()));
    if (state.name !== 'chosen') return { errorCode: ILLEGAL_SASL_STATE, authBytes: Buffer.alloc(0) };
    const digest = scramDigests.get(state.mechanism);
    if (digest === undefined) return this.#end(this.#plain(message.toString()));
    const challenge = this.#challenge(digest, message.toString());
    if (challenge === null) return this.#end(null);
    this.#state = { name: 'challenged', check: challenge.check };
    return { errorCode: NONE, authBytes: Buffer.from(challenge.text) };
  }

  #end(lastWord: Buffer | null): LoginResponse {
    this.#state = { name: lastWord === null ? 'refused' : 'known' };
    return {
      errorCode: lastWord === null ? SASL_AUTHENTICATION_FAILED : NONE,
      authBytes: lastWord ?? Buffer.alloc(0),
    };
  }

  /** RFC 4616. Acting as another user is not allowed. */
  #plain(message: string): Buffer | null {
    const [actsFor, user = '', password, ...rest] = message.split('\0');
    const known = this.#users.get(user);
    if (known === undefined || password === undefined || rest.length > 0) return null;
    const isRight = timingSafeEqual(digestOf(known), digestOf(password));
    return isRight && (actsFor === '' || actsFor === user) ? Buffer.alloc(0) : null;
  }

  /** RFC 5802, the broker's side, without channel binding. */
  #challenge(digest: 'sha256' | 'sha512', first: string) {
    const { bare, user, nonce } = /^n,[^,]*,(?<bare>n=(?<user>[^,]*),r=(?<nonce>[^,]+).*)$/s.exec(first)?.groups ?? {};
    const password = this.#users.get((user ?? '').replaceAll('=2C', ',').replaceAll('=3D', '='));
    if (password === undefined) return null;
    const salt = randomBytes(16);
    const bothNonces = `${nonce}${randomBytes(18).toString('base64')}`;
    const text = `r=${bothNonces},s=${salt.toString('base64')},i=${iterations}`;
    const hmac = (key: Uint8Array, about: string): Buffer => createHmac(digest, key).update(about).digest();
    const hash = (about: Uint8Array): Buffer => createHash(digest).update(about).digest();
    const salted = pbkdf2Sync(password, salt, iterations, digest === 'sha256' ? 32 : 64, digest);
    const storedKey = hash(hmac(salted, 'Client Key'));
    const check = (last: string): Buffer | null => {
      const { unproven, repeated, proof } =
        /^(?<unproven>c=[^,]*,r=(?<repeated>[^,]*)),p=(?<proof>.*)$/s.exec(last)?.groups ?? {};
      if (repeated !== bothNonces) return null;
      const all = `${bare},${text},${unproven}`;
      const given = Buffer.from(proof!, 'base64');
      const clientKey = hmac(storedKey, all).map((byte, index) => byte ^ (given[index] ?? 0));
      if (!timingSafeEqual(hash(clientKey), storedKey)) return null;
      return Buffer.from(`v=${hmac(hmac(salted, 'Server Key'), all).toString('base64')}`);
    };
    return { text, check };
  }
}
