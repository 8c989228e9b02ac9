import { unlessProducerOnly } from './case-support.ts';
import { connectionCases } from './connection-cases.ts';
import type { ConformanceCapability, ConformanceCase } from './environment.ts';
import { faultCases } from './fault-cases.ts';
import { producerCases } from './producer-cases.ts';
import { replyCases } from './reply-cases.ts';
import { requestCases } from './request-cases.ts';
import { responseCases } from './response-cases.ts';
import { transactionCases } from './transaction-cases.ts';

// See rule T5 (every transport passes the same tests).
/** Every case of the transport conformance suite. Framework-free: each one asserts with `node:assert`. */
export const conformanceCases: readonly ConformanceCase[] = [
  ...connectionCases,
  ...responseCases,
  ...faultCases,
  ...producerCases,
  ...replyCases,
  ...[...requestCases, ...transactionCases].map(unlessProducerOnly),
];

export interface SelectedConformanceCases {
  readonly applicable: readonly ConformanceCase[];
  /**
   * Cases that the environment cannot run, with the missing capabilities. Assert on this list, so that none is skipped unnoticed.
   */
  readonly notApplicable: readonly { readonly name: string; readonly lacks: readonly ConformanceCapability[] }[];
}

/** Splits the suite into the cases that an environment can run and those it cannot. */
export function selectConformanceCases(capabilities: Iterable<ConformanceCapability>): SelectedConformanceCases {
  const available = new Set(capabilities);
  const applicable: ConformanceCase[] = [];
  const notApplicable: { name: string; lacks: ConformanceCapability[] }[] = [];
  for (const conformanceCase of conformanceCases) {
    const lacks = conformanceCase.needs.filter((need) => !available.has(need));
    if (lacks.length === 0) applicable.push(conformanceCase);
    else notApplicable.push({ name: conformanceCase.name, lacks });
  }
  return { applicable, notApplicable };
}
