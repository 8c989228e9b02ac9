import type { ReportedRecord } from '@sendonce/simulation/audit';
import { describe, expect, it } from 'vitest';
import { auditTable, chaosReport, type StoredInSession, violations } from './chaos-report.ts';

const sent = (id: string, offset: number): ReportedRecord => ({
  id,
  outcome: 'acknowledged',
  partition: 0,
  offset: BigInt(offset),
});
const stored = (session: string, id: string, offset: number): StoredInSession => ({
  session,
  id,
  partition: 0,
  offset: BigInt(offset),
});

describe('the report of a chaos run', () => {
  it('a payment that two sessions sent is no violation in either, but is counted for the consumer', () => {
    const report = chaosReport(
      new Map([
        ['first', [sent('a', 0), sent('b', 1)]],
        ['second', [sent('b', 2)]],
      ]),
      [stored('first', 'a', 0), stored('first', 'b', 1), stored('second', 'b', 2)],
    );
    expect(violations(report)).toEqual([]);
    expect(report.repeatedAcrossSessions).toBe(1);
    expect(auditTable(report).rows[3]).toEqual(['stored', 2, 1]);
  });

  it('a payment that one session stored twice is a violation', () => {
    const report = chaosReport(new Map([['first', [sent('a', 0)]]]), [
      stored('first', 'a', 0),
      stored('first', 'a', 1),
    ]);
    expect(violations(report)).toEqual(['first: duplicates a']);
    expect(report.repeatedAcrossSessions).toBe(0);
  });

  it('each kind of violation is named', () => {
    const report = chaosReport(
      new Map([['first', [sent('a', 0), sent('b', 2), sent('c', 1), { id: 'd', outcome: 'not-stored' as const }]]]),
      [stored('first', 'b', 2), stored('first', 'c', 1), stored('first', 'd', 3), stored('first', 'x', 4)],
    );
    expect(violations(report)).toEqual([
      'first: lost a',
      'first: misplaced a',
      'first: outOfOrder b',
      'first: falselyFailed d',
      'first: strangers x',
    ]);
  });
});
