import { fieldOf } from '@sendonce/foundation';

// Recognizes the error of a Kafka transaction whose commit got no response. The transaction may have committed, so the consumer reads the
// group's offset to find out, and does not ask the failure policy. The field `outcome: 'unknown'` alone does not identify such an error: a
// payment gateway's error may have it too, and so may the error of an unrelated producer that the handler uses.

/** The errors of the consumer's own transactions whose commits have an unknown outcome. */
const consumerCommitErrors = new WeakSet<object>();
/** How many errors of a `cause` chain are examined at most. The limit also ends a circular chain. */
const causesMax = 8;

/**
 * Remembers `error` if it says that a commit's outcome is unknown. Call this when a transaction that the consumer ran for the option
 * `transactions` fails after its callback has succeeded, that is, while it commits.
 */
export function noteCommitFailure(error: unknown): void {
  if (fieldOf(error, 'outcome') === 'unknown') consumerCommitErrors.add(error as object);
}

/**
 * Returns whether `thrown` or one of its causes is a commit with an unknown outcome that the consumer made for the option `transactions`.
 */
export function isUnknownCommitOfConsumer(thrown: unknown): boolean {
  return chainOf(thrown).some((error) => consumerCommitErrors.has(error as object));
}

/**
 * Returns whether `thrown` or one of its causes is any producer's commit with an unknown outcome. This is the test for handlers that commit
 * offsets in their own transactions.
 */
export function isUnknownCommit(thrown: unknown): boolean {
  return chainOf(thrown).some(
    (error) => fieldOf(error, 'name') === 'TransactionError' && fieldOf(error, 'outcome') === 'unknown',
  );
}

function chainOf(thrown: unknown): unknown[] {
  const chain: unknown[] = [];
  for (let error = thrown; error !== undefined && chain.length < causesMax; error = fieldOf(error, 'cause'))
    chain.push(error);
  return chain;
}
