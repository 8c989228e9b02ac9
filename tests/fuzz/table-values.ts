import type { Field, Fields, PrimitiveTypes } from '@sendonce/kafka-protocol';
import { isWithin } from '../../packages/kafka-protocol/src/wire/versions.ts';
import type { RandomInput } from './random-input.ts';

const longestList = 4;
const longestText = 12;
const uuidBytes = 16;

const primitives: { readonly [N in keyof PrimitiveTypes]: (random: RandomInput) => PrimitiveTypes[N] } = {
  bool: (random) => random.chance(0.5),
  int8: (random) => random.below(256) - 128,
  int16: (random) => random.pick([0, 0, random.below(2 ** 16) - 2 ** 15]),
  int32: (random) => random.int32(),
  int64: (random) => BigInt(random.int32()) * BigInt(random.pick([1, 1, 2 ** 31])),
  string: (random) => random.bytes(random.below(longestText)).toString('latin1'),
  uuid: (random) => random.bytes(uuidBytes).toString('base64url'),
  bytes: (random) => random.bytes(random.below(100)),
  records: (random) => [random.bytes(1 + random.below(100))],
};

/** A value of a table that could be sent in that version. */
export function tableValue(fields: Fields, version: number, random: RandomInput): Record<string, unknown> {
  const given = Object.entries(fields).filter(([, field]) => isWithin(version, field.versions));
  return Object.fromEntries(given.map(([name, field]) => [name, fieldValue(field, version, random)]));
}

function fieldValue(field: Field, version: number, random: RandomInput): unknown {
  if (isWithin(version, field.nullable) && random.chance(0.2)) return null;
  const { type } = field;
  const single = () => (typeof type === 'object' ? tableValue(type, version, random) : primitives[type](random));
  return field.isList ? Array.from({ length: random.below(longestList) }, single) : single();
}
