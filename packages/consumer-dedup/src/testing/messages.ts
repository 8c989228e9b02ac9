import { randomUUID } from 'node:crypto';
import type { ConsumedMessage } from '../model/message.ts';

export interface TestMessage extends ConsumedMessage {
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
  readonly value: string;
  readonly headers: Readonly<Record<string, string | Buffer>>;
}

/** Builds a test message whose `idempotency-key` header is `key`. */
export function messageOf(key: string | Buffer, { offset = 0n, value = 'payload', partition = 0 } = {}): TestMessage {
  return { topic: 'payments', partition, offset, value, headers: { 'idempotency-key': key } };
}

/** Returns a unique name, such as a namespace, which keeps apart the cases that share a store. */
export function uniqueName(prefix: string): string {
  return `${prefix}-${randomUUID()}`;
}
