/** Names an event in a store: its namespace, and its idempotency key as it is stored. */
export interface EventId {
  readonly namespace: string;
  readonly key: Buffer;
}
