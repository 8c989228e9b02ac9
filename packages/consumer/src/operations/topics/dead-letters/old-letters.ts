import { fieldOf } from '@sendonce/foundation';
import { isForbidden } from '../../../cluster/forbidden.ts';
import type { OffsetRange } from '../fetch-page.ts';
import type { KafkaAccess } from '../topic-reader.ts';
import { DeadLetterTopic } from './dead-letter-topic.ts';
import type { Resolutions } from './resolutions.ts';

/** `unknown` means that there are such dead letters, but that this user may not read which of them are resolved. */
export type OldLetterState = 'none' | 'open' | 'unknown';

/** Looks for old dead letters that are still open. It reads nothing while none is old, and passes each resolved one only once. */
export class OldLetters {
  readonly #topic: DeadLetterTopic;
  /** For each partition, the offset before which earlier calls found nothing open. A recreated topic has other `Resolutions`. */
  readonly #passed = new WeakMap<Resolutions, number[]>();

  constructor(access: KafkaAccess, topic: string) {
    this.#topic = new DeadLetterTopic(access, topic);
  }

  /** Returns the state of the dead letters that were written from `fromMs` until `toMs`. */
  async between(fromMs: number, toMs: number): Promise<OldLetterState> {
    const { letters } = this.#topic;
    const cut = (await letters.ranges()).map(async (range) => {
      const at = (timeMs: number): Promise<number> => letters.offsetAt(range, Math.max(0, timeMs));
      return range.from < range.to ? { ...range, from: await at(fromMs), to: await at(toMs) } : range;
    });
    const old = (await Promise.all(cut)).filter(({ from, to }) => from < to);
    if (old.length === 0) return 'none';
    try {
      const resolutions = await this.#topic.resolutions();
      if (this.#topic.gap !== null) return 'unknown';
      return (await this.#hasOpen(old, resolutions)) ? 'open' : 'none';
    } catch (error) {
      if (isForbidden(error) || fieldOf(error, 'code') === 'UNREADABLE') return 'unknown';
      throw error;
    }
  }

  async #hasOpen(ranges: readonly OffsetRange[], resolutions: Resolutions): Promise<boolean> {
    const passed = this.#passed.get(resolutions) ?? [];
    this.#passed.set(resolutions, passed);
    const { openRanges } = resolutions;
    for (const range of ranges) {
      const { partition } = range;
      const from = Math.max(range.from, openRanges[partition]?.from ?? 0, passed[partition] ?? 0);
      for await (const page of this.#topic.letters.pages([{ ...range, from }], { isDeferred: true }))
        for (const letter of page) {
          if (resolutions.of(letter) === null) return true;
          passed[partition] = Number(letter.offset) + 1;
        }
    }
    return false;
  }
}
