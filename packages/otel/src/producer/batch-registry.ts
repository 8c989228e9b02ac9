import type { BatchInfo, ProducerInfo } from '@sendonce/producer-core';
import { BatchFacts } from './batch-facts.ts';

/**
 * The facts about each live batch, kept until it is complete and its last attempt has ended. Not a WeakMap, with which minor
 * garbage collections would retain every batch.
 */
export class BatchRegistry {
  readonly #facts = new Map<BatchInfo, BatchFacts>();

  get size(): number {
    return this.#facts.size;
  }

  find(batch: BatchInfo): BatchFacts | undefined {
    return this.#facts.get(batch);
  }

  of(batch: BatchInfo): BatchFacts {
    return this.#facts.get(batch) ?? this.#open(batch, null);
  }

  split(whole: BatchFacts, parts: readonly BatchInfo[]): void {
    for (const part of parts) this.#open(part, whole);
  }

  settled(facts: BatchFacts): void {
    facts.isSettled = true;
    this.forgetIfOver(facts);
  }

  /** Forgets a batch that is over. */
  forgetIfOver(facts: BatchFacts): void {
    if (facts.isOver) this.#facts.delete(facts.batch);
  }

  /** The producer is closed. Responses still outstanding will not be reported. */
  forget(producer: ProducerInfo): void {
    for (const batch of this.#facts.keys()) if (batch.producer === producer) this.#facts.delete(batch);
  }

  clear(): void {
    this.#facts.clear();
  }

  #open(batch: BatchInfo, whole: BatchFacts | null): BatchFacts {
    const facts = new BatchFacts(batch, whole);
    this.#facts.set(batch, facts);
    return facts;
  }
}
