import { fieldOf } from '../model/thrown.ts';
import type { TransactionRunner } from '../model/transaction-runner.ts';

/** Why a producer, or one of a pool, cannot write its pending records. An application's own runner may have no `health`, or another kind. */
export function producerErrorOf(runner: TransactionRunner): string | undefined {
  const read = fieldOf(runner, 'health');
  if (typeof read !== 'function') return;
  try {
    const health: object = read.call(runner);
    const producers: readonly unknown[] = runner.begin === undefined ? Object.values(health) : [health];
    const [first]: readonly unknown[] = producers.flatMap((each) => fieldOf(each, 'blocked') ?? []);
    const reason = fieldOf(first, 'reason');
    return typeof reason === 'string' ? `${fieldOf(first, 'name')}: ${reason}` : undefined;
  } catch {
    return;
  }
}
