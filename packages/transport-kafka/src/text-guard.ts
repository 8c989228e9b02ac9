import { inOneLine, masked } from '@sendonce/foundation';

/** Fields of `sasl` that are not secret. */
const publicFields = new Set(['mechanism', 'username', 'authorizationIdentity']);
const shortestSecret = 3;
/** Tokens change with each session; no response can still refer to an older one. */
const rememberedTokens = 8;
const longestText = 300;

/**
 * Sanitizes external text (from a broker, certificate or token provider) once, where it enters, for use in errors and
 * logs: masks secrets, removes line breaks and limits the length.
 */
export class TextGuard {
  readonly #secrets = new Set<string>();
  readonly #tokens: string[] = [];

  /** Takes the transport's `sasl` option. */
  constructor(sasl: object = {}) {
    for (const [field, value] of Object.entries(sasl)) {
      if (typeof value === 'string' && !publicFields.has(field)) this.#secrets.add(value);
    }
  }

  /** Registers a per-session secret. */
  addToken(token: string): void {
    this.#tokens.push(token);
    if (this.#tokens.length > rememberedTokens) this.#tokens.shift();
  }

  clean(text: string): string {
    let clean = text;
    for (const secret of [...this.#secrets, ...this.#tokens]) {
      if (secret.length < shortestSecret) continue;
      clean = clean.replaceAll(secret, '***').replaceAll(Buffer.from(secret).toString('base64'), '***');
    }
    return inOneLine(masked(clean), longestText);
  }
}
