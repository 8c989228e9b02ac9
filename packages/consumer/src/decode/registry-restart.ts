/**
 * A schema registry can accept requests before it has loaded its schemas. Karapace then responds with "schema not found" for schemas that it
 * has, which would dead-letter the very events that waited for it. So directly after an outage, that response counts as part of the outage.
 *
 * An ID that is really unknown gets the same response, and must not block its partition for ever. Counting from the last outage alone would
 * allow that, since the ID's own retries can meet a rate limit, and another partition's decoder can stay down. So an unbroken series of
 * such responses is also doubted only for a bounded time, which all of a consumer's messages share.
 */
import { isNotFound, isOutage } from './outage.ts';

/** How long a registry may take to load. This spans several retries, which are about five seconds apart during an outage. */
const loadingMs = 30_000;

/** Decides which of one consumer's decoding errors make a message wait. */
export class DecoderOutages {
  #lastOutageMs = Number.NEGATIVE_INFINITY;
  #firstNotFoundMs = Number.NEGATIVE_INFINITY;
  #lastNotFoundMs = Number.NEGATIVE_INFINITY;

  /** Records a decoder's error, and returns whether it blames a service or the value. */
  classify(thrown: unknown, nowMs: number): 'outage' | 'invalid' {
    if (isOutage(thrown)) {
      this.#lastOutageMs = nowMs;
      return 'outage';
    }
    if (nowMs - this.#lastOutageMs >= loadingMs || !isNotFound(thrown)) return 'invalid';
    if (nowMs - this.#lastNotFoundMs >= loadingMs) this.#firstNotFoundMs = nowMs;
    this.#lastNotFoundMs = nowMs;
    return nowMs - this.#firstNotFoundMs < loadingMs ? 'outage' : 'invalid';
  }
}
