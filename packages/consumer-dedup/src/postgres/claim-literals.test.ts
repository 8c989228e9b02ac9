import { expect, it } from 'vitest';
import type { ClaimRequest } from '../model/store.ts';
import { claimLiterals, claimOneLiterals, offsetLiterals } from './claim-literals.ts';

const hostile = `'); DROP TABLE effects; -- \\ $claim$ "`;

function request(partition: number | null = 0): ClaimRequest {
  return {
    key: Buffer.from(hostile),
    fingerprint: null,
    source: { topic: hostile, partition, offset: -1n },
    note: hostile,
  };
}

it('D1: special characters of a message reach the SQL only as hexadecimal digits', () => {
  const literals = claimLiterals(3, 1000, hostile, [request(), request(null)])!;
  const plain = (literal: string) =>
    literal
      .replaceAll(/pg_catalog.decode\('[0-9a-f]*', 'hex'\)/g, 'BYTES')
      .replaceAll("pg_catalog.convert_from(BYTES, 'UTF8')", 'TEXT');
  expect(literals.map(plain)).toEqual([
    '3',
    "'1000'",
    'TEXT',
    'ARRAY[BYTES, BYTES]',
    'ARRAY[NULL, NULL]',
    'ARRAY[TEXT, TEXT]',
    'ARRAY[0, NULL]',
    'ARRAY[-1, -1]',
    'ARRAY[TEXT, TEXT]',
  ]);
});

it.each([hostile, "o'clock", 'a\\', 'é', 'a\n', '\0'])('D1: %j is encoded for one key and one offset too', (text) => {
  const claim = { ...request(), source: { topic: text, partition: 0, offset: 1n }, note: text };
  const offset = { topic: text, topicId: text, reader: text, partition: 0, nextOffset: 1n, processedFrom: null };
  for (const literal of [...claimOneLiterals(text, claim)!, ...offsetLiterals(text, offset)!]) {
    expect(literal).toMatch(
      /^(NULL|'[0-9a-f]+'|pg_catalog.convert_from\(pg_catalog.decode\('[0-9a-f]+', 'hex'\), 'UTF8'\))$/,
    );
  }
});

it('a claim of many keys, or with a partition that is no integer, uses parameters', () => {
  expect(
    claimLiterals(
      0,
      1,
      'n',
      Array.from({ length: 5 }, () => request()),
    ),
  ).toBeNull();
  expect(claimLiterals(0, 1, 'n', [request('0); DROP TABLE effects' as unknown as number)])).toBeNull();
});
