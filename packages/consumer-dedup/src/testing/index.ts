/**
 * The conformance suite for deduplication stores. It needs no particular test framework: for each case that applies to your store, call its
 * `run` in a test of your own. `run` rejects if the store breaks the rule.
 */
import { advanceCases } from './advance-cases.ts';
import { batchCases } from './batch-cases.ts';
import type { ConformanceCase } from './environment.ts';
import { casesOf } from './fixture.ts';
import { groupCases } from './group-cases.ts';
import { handlerCases } from './handler-cases.ts';
import { leaseCases } from './lease-cases.ts';
import { noteCases } from './note-cases.ts';
import { singleCases } from './single-cases.ts';
import { transactionCases } from './transaction-cases.ts';

export type {
  AnyContext,
  ConformanceCase,
  ConformanceEnvironment,
  HandlerStatements,
  StoreTraits,
} from './environment.ts';

export const conformanceCases: readonly ConformanceCase[] = [
  ...casesOf([...singleCases, ...batchCases]),
  ...casesOf([...leaseCases, ...advanceCases], 'lease'),
  ...casesOf(transactionCases, 'transaction'),
  ...casesOf([...noteCases, ...groupCases, ...handlerCases]),
];
