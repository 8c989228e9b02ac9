import { fieldOf } from '../model/thrown.ts';

// A commit that got no response is resolved by reading the group's offset, not by the failure policy. An `outcome` field alone does not
// identify one: a payment gateway's error may have it too, and so may the error of an unrelated producer that the handler uses.

const ofConsumer = new WeakSet<object>();
/** Also ends a chain that is circular. */
const causesMax = 8;

/** To be called with what a transaction of the option `transactions` rejected with, after its work succeeded. */
export function noteCommitFailure(error: unknown): void {
  if (fieldOf(error, 'outcome') === 'unknown') ofConsumer.add(error as object);
}

/** Whether it is, or wraps, an unknown commit of the option `transactions`. */
export function isUnknownCommitOfConsumer(thrown: unknown): boolean {
  return chainOf(thrown).some((error) => ofConsumer.has(error as object));
}

/** Whether it is, or wraps, an unknown commit of any producer: for handlers that commit offsets in their own transactions. */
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
