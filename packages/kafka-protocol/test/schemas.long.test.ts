import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { inflateRawSync } from 'node:zlib';
import { kafkaJars, modelledKafkaVersion } from '@sendonce/test-services';
import { beforeAll, describe, expect, it } from 'vitest';
import { consumerAssignment, consumerSubscription } from '../src/messages/consumer-protocol.ts';
import * as groupLog from '../src/messages/group-log.ts';
import { transactionLogKey, transactionLogValue } from '../src/messages/transaction-log.ts';
import { apis, versionsOf } from '../src/testkit/apis.testkit.ts';
import { requestHeader, responseHeader } from '../src/wire/api.ts';
import { defaultOf } from '../src/wire/compiler.ts';
import type { Field, Fields } from '../src/wire/fields.ts';
import { zeroUuid } from '../src/wire/reader.ts';
import { isWithin, readVersions, type Versions } from '../src/wire/versions.ts';

/** What Kafka's own build makes its messages of: `common/message/*.json` in the jar of its clients. */
interface SchemaField {
  readonly name: string;
  readonly type: string;
  /** Absent where it is the same as `taggedVersions`. */
  readonly versions?: Versions;
  readonly nullableVersions?: Versions;
  readonly taggedVersions?: Versions;
  readonly flexibleVersions?: 'none';
  readonly tag?: number;
  readonly default?: string | number | null;
  readonly fields?: readonly SchemaField[];
}

interface Schema {
  readonly apiKey: number;
  readonly validVersions: Versions;
  readonly flexibleVersions: Versions;
  readonly fields: readonly SchemaField[];
  /** Parts that several fields have in common, by the name of their type. */
  readonly commonStructs?: readonly { readonly name: string; readonly fields: readonly SchemaField[] }[];
}

/** One field as it is on the wire in one version. */
interface Row {
  readonly name: string;
  readonly type: string | readonly Row[];
  readonly isList: boolean;
  readonly tag: number | null;
  readonly isNullable: boolean;
  readonly isCompact: boolean;
  readonly default: unknown;
}

let jar: Buffer;
let coordinatorJar: Buffer;
let groupsJar: Buffer;
beforeAll(async () => {
  const jars = await kafkaJars(modelledKafkaVersion);
  jar = readFileSync(join(jars, `kafka-clients-${modelledKafkaVersion}.jar`));
  groupsJar = readFileSync(join(jars, `kafka-group-coordinator-${modelledKafkaVersion}.jar`));
  coordinatorJar = readFileSync(join(jars, `kafka-transaction-coordinator-${modelledKafkaVersion}.jar`));
});

/** A file of a jar, by the directory at the jar's end. */
function fileInJar(jar: Buffer, name: string): string {
  const end = jar.lastIndexOf(Buffer.from('PK\x05\x06', 'latin1'));
  const entries = jar.readUInt16LE(end + 10);
  let at = jar.readUInt32LE(end + 16);
  for (let entry = 0; entry < entries; entry++) {
    const nameBytes = jar.readUInt16LE(at + 28);
    if (jar.toString('utf8', at + 46, at + 46 + nameBytes) === name) {
      const file = jar.readUInt32LE(at + 42);
      const from = file + 30 + jar.readUInt16LE(file + 26) + jar.readUInt16LE(file + 28);
      return inflateRawSync(jar.subarray(from, from + jar.readUInt32LE(at + 20))).toString();
    }
    at += 46 + nameBytes + jar.readUInt16LE(at + 30) + jar.readUInt16LE(at + 32);
  }
  throw new Error(`${name} is not in the jar`);
}

function schema(name: string, from = jar): Schema {
  const read = JSON.parse(fileInJar(from, `common/message/${name}.json`).replaceAll(/^\s*\/\/.*$/gm, '')) as Schema;
  const common = new Map(read.commonStructs?.map((struct) => [struct.name, struct.fields]));
  const withParts = (fields: readonly SchemaField[]): SchemaField[] =>
    fields.map((field) => {
      const parts = field.fields ?? common.get(field.type.replace('[]', ''));
      return parts === undefined ? field : { ...field, fields: withParts(parts) };
    });
  return { ...read, fields: withParts(read.fields) };
}

/** A part is made of fields that have their defaults, and may itself be null by default. */
const isPart = ({ fields, type }: SchemaField): boolean => fields !== undefined && !type.startsWith('[]');
const isOurPart = ({ type, isList }: Field): boolean => typeof type === 'object' && !isList;

function theirRows(fields: readonly SchemaField[], version: number): Row[] {
  return fields
    .filter((field) => isWithin(version, field.versions ?? field.taggedVersions))
    .map((field) => ({
      name: field.name[0]!.toLowerCase() + field.name.slice(1),
      type: field.fields === undefined ? field.type.replace('[]', '') : theirRows(field.fields, version),
      isList: field.type.startsWith('[]'),
      tag: isWithin(version, field.taggedVersions) ? field.tag! : null,
      isNullable: isWithin(version, field.nullableVersions),
      isCompact: field.flexibleVersions !== 'none',
      default: isPart(field) && field.default === undefined ? undefined : theirDefault(field),
    }));
}

function theirDefault({ type, default: given }: SchemaField): unknown {
  if (given === 'null' || given === null) return null;
  if (type === 'string') return given ?? '';
  if (type === 'bool') return given === 'true';
  if (type === 'int64') return BigInt(given ?? 0);
  if (type === 'uuid') return zeroUuid;
  if (type === 'bytes') return new Uint8Array();
  return type.startsWith('int') ? Number(given ?? 0) : [];
}

function ourRows(fields: Fields, version: number): Row[] {
  return Object.entries(fields)
    .filter(([, field]) => isWithin(version, field.versions))
    .map(([name, field]) => ({
      name,
      type: typeof field.type === 'object' ? ourRows(field.type, version) : field.type,
      isList: field.isList,
      tag: field.tag ?? null,
      isNullable: isWithin(version, field.nullable),
      isCompact: field.compact !== false,
      default: isOurPart(field) && field.default === undefined ? undefined : defaultOf(field),
    }));
}

describe.each(apis)('$name is what Kafka 4.1 has', (api) => {
  it.each(['request', 'response'] as const)('%s', (kind) => {
    const theirs = schema(`${api.name}${kind === 'request' ? 'Request' : 'Response'}`);
    expect(api.key).toBe(theirs.apiKey);
    expect(api.versions).toEqual(readVersions(theirs.validVersions));
    expect(api.flexible).toBe(theirs.flexibleVersions);
    for (const version of versionsOf(api))
      expect(ourRows(api[kind], version), `version ${version}`).toEqual(theirRows(theirs.fields, version));
  });
});

it.each([
  ['RequestHeader', requestHeader, [1, 2]],
  ['ResponseHeader', responseHeader, [0, 1]],
] as const)('%s is what Kafka 4.1 has', (name, fields, versions) => {
  const theirs = schema(name);
  expect(readVersions(theirs.validVersions)).toEqual({ min: versions[0], max: versions[1] });
  expect(theirs.flexibleVersions).toBe(`${versions[1]}+`);
  for (const version of versions) expect(ourRows(fields, version)).toEqual(theirRows(theirs.fields, version));
});

it.each([consumerSubscription, consumerAssignment])('$name is what Kafka 4.1 has', ({ name, versions, fields }) => {
  const theirs = schema(name);
  expect(versions).toEqual(readVersions(theirs.validVersions));
  for (let version = versions.min; version <= versions.max; version++)
    expect(ourRows(fields, version), `version ${version}`).toEqual(theirRows(theirs.fields, version));
});

it.each([transactionLogKey, transactionLogValue])('$name is what Kafka 4.1 has', (message) => {
  const theirs = schema(message.name, coordinatorJar);
  expect(message.versions).toEqual(readVersions(theirs.validVersions));
  expect(message.flexible ?? 'none').toBe(theirs.flexibleVersions);
  for (let version = message.versions.min; version <= message.versions.max; version++)
    expect(ourRows(message.fields, version), `version ${version}`).toEqual(theirRows(theirs.fields, version));
});

it.each(Object.values(groupLog))('$name is what Kafka 4.1 has', (message) => {
  const theirs = schema(message.name, groupsJar);
  // The version of a key says what the record is about.
  const isKey = message.name.endsWith('Key');
  expect(message.versions).toEqual(
    isKey ? { min: theirs.apiKey, max: theirs.apiKey } : readVersions(theirs.validVersions),
  );
  expect(message.flexible ?? 'none').toBe(theirs.flexibleVersions);
  for (let version = message.versions.min; version <= message.versions.max; version++)
    expect(ourRows(message.fields, version)).toEqual(theirRows(theirs.fields, isKey ? 0 : version));
});
