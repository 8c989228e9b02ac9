import * as fc from 'fast-check';

// Values of whole messages take minutes to shrink; the first failure is telling enough.
fc.configureGlobal({ ...fc.readConfigureGlobal(), endOnFailure: true });

import { describe, expect, it } from 'vitest';
import { apiVersions, FrameSplitter, fetch, MalformedMessageError, produce, zeroUuid } from '../index.ts';
import { apis, embeddedMessages, versionsOf } from '../testkit/apis.testkit.ts';
import type { Field, Fields } from '../wire/fields.ts';
import { isWithin } from '../wire/versions.ts';

const primitives = {
  bool: fc.boolean(),
  int8: fc.integer({ min: -128, max: 127 }),
  int16: fc.integer({ min: -32_768, max: 32_767 }),
  int32: fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 }),
  int64: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  string: fc.string({ unit: 'binary', maxLength: 200 }),
  uuid: fc.uint8Array({ minLength: 16, maxLength: 16 }).map((bytes) => Buffer.from(bytes).toString('base64url')),
  bytes: fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes)),
  records: fc.uint8Array({ maxLength: 300 }).map((bytes) => (bytes.length === 0 ? [] : [Buffer.from(bytes)])),
};

/** Any value of a table in one version; a field that the version doesn't have is left out. */
function anyValue(fields: Fields, version: number): fc.Arbitrary<Record<string, unknown>> {
  const given = Object.entries(fields).filter(([, { versions }]) => isWithin(version, versions));
  return fc.record(Object.fromEntries(given.map(([name, field]) => [name, fieldValue(field, version)])));
}

function fieldValue(field: Field, version: number): fc.Arbitrary<unknown> {
  const single = typeof field.type === 'object' ? anyValue(field.type, version) : primitives[field.type];
  const value = field.isList ? fc.array(single as fc.Arbitrary<unknown>, { maxLength: 4 }) : single;
  return isWithin(version, field.nullable) ? fc.option(value as fc.Arbitrary<unknown>) : value;
}

const unsupportedVersion = 35;
const withoutSize = (pieces: readonly Uint8Array[]): Buffer => Buffer.concat(pieces).subarray(4);

describe.each(apis)('$name', (api) => {
  it.each(versionsOf(api))('version %i round-trips, request and response', async (version) => {
    await fc.assert(
      fc.property(anyValue(api.request, version), anyValue(api.response, version), (request, response) => {
        const header = { correlationId: 7, clientId: 'client' };
        const sent = withoutSize(api.encodeRequest(version, header, request));
        expect(api.decodeRequest(version, sent)).toMatchObject({ header, body: request });
        fc.pre(api !== apiVersions || response.errorCode !== unsupportedVersion);
        const responded = withoutSize(api.encodeResponse(version, 7, response));
        expect(api.decodeResponse(version, responded)).toMatchObject({ header: { correlationId: 7 }, body: response });
      }),
      { numRuns: 20 },
    );
  });

  it('malformed bytes are refused, with no other effect', async () => {
    const decode = (bytes: Buffer, version: number): void => {
      for (const read of [api.decodeRequest, api.decodeResponse]) {
        try {
          read.call(api, version, bytes);
        } catch (error) {
          expect(error).toBeInstanceOf(MalformedMessageError);
        }
      }
    };
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 400 }), fc.constantFrom(...versionsOf(api)), (bytes, version) =>
        decode(Buffer.from(bytes), version),
      ),
    );
    await fc.assert(
      fc.property(
        fc
          .constantFrom(...versionsOf(api))
          .chain((version) => fc.tuple(fc.constant(version), anyValue(api.request, version))),
        fc.nat(),
        fc.nat(255),
        fc.nat(),
        ([version, request], at, byte, length) => {
          const sent = withoutSize(api.encodeRequest(version, { correlationId: 1, clientId: null }, request));
          sent[at % sent.length] = byte;
          decode(sent.subarray(0, length % (sent.length + 1)), version);
        },
      ),
    );
  });
});

describe.each(embeddedMessages)('$name', (message) => {
  const anyMessage = fc
    .constantFrom(...versionsOf(message))
    .chain((version) => fc.tuple(fc.constant(version), anyValue(message.fields, version)));

  it('round-trips in every version', async () => {
    await fc.assert(
      fc.property(anyMessage, ([version, value]) => {
        expect(message.decode(message.encode(version, value))).toMatchObject(value);
      }),
    );
  });

  it('is refused if its bytes are malformed, with no other effect', async () => {
    const decode = (bytes: Uint8Array): void => {
      try {
        message.decode(bytes);
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedMessageError);
      }
    };
    await fc.assert(fc.property(fc.uint8Array({ maxLength: 400 }), decode));
    await fc.assert(
      fc.property(anyMessage, fc.nat(), fc.nat(255), fc.nat(), ([version, value], at, byte, length) => {
        const written = message.encode(version, value);
        written[at % written.length] = byte;
        decode(written.subarray(0, length % (written.length + 1)));
      }),
    );
  });
});

it('what is left out has its default, and is not sent where it is tagged', () => {
  const sent = withoutSize(
    produce.encodeResponse(10, 1, { responses: [{ name: 't', partitionResponses: [{ index: 3 }] }] }),
  );
  const { body } = produce.decodeResponse(10, sent);
  expect(body.responses[0]!.partitionResponses[0]).toEqual({
    index: 3,
    errorCode: 0,
    baseOffset: 0n,
    logAppendTimeMs: -1n,
    logStartOffset: -1n,
    recordErrors: [],
    errorMessage: null,
    currentLeader: { leaderId: -1, leaderEpoch: -1 },
  });
  expect(body.responses[0]!.topicId).toBe(zeroUuid);
});

it('batches are neither copied nor concatenated when encoded, and are views of the frame when decoded', () => {
  const batches = [Buffer.alloc(100, 1), Buffer.alloc(50, 2)];
  const pieces = produce.encodeRequest(
    9,
    { correlationId: 1, clientId: null },
    { acks: -1, topicData: [{ name: 't', partitionData: [{ index: 0, records: batches }] }] },
  );
  expect(pieces.filter((piece) => batches.some((batch) => batch === piece))).toEqual(batches);
  const frame = withoutSize(pieces);
  const [read] = produce.decodeRequest(9, frame).body.topicData[0]!.partitionData[0]!.records!;
  expect(read!.buffer).toBe(frame.buffer);
  expect(read).toEqual(Buffer.concat(batches));
});

it('a list that claims more elements than bytes can hold is refused before one is read', () => {
  // Topics, after the header and acks and time: two thousand million of them.
  const request = Buffer.concat([withoutSize(produce.encodeRequest(3, { correlationId: 1, clientId: null }, {}))]);
  request.writeInt32BE(0x7fffffff, request.length - 4);
  expect(() => produce.decodeRequest(3, request)).toThrow(
    'an array declares 2147483647 elements, but only 0 bytes remain',
  );
});

it('null in a non-nullable field, an unknown version and an invalid UUID are errors of the caller', () => {
  const header = { correlationId: 1, clientId: null };
  expect(() => produce.encodeRequest(3, header, { topicData: [{ name: null as never }] })).toThrow(
    'name must not be null',
  );
  expect(() => produce.encodeRequest(14, header, {})).toThrow(
    'Produce version 14 is not supported; use a version from 3 to 13',
  );
  expect(() => produce.encodeRequest(13, header, { topicData: [{ topicId: 'abc' }] })).toThrow('not a UUID');
});

it('a number that its field has no room for is an error of the caller, and no part of that message gets into the next one', () => {
  const header = { correlationId: 1, clientId: null };
  const right = withoutSize(fetch.encodeRequest(11, header, { maxWaitMs: 1 }));
  for (const wrong of [{ maxWaitMs: 2 ** 31 }, { isolationLevel: 128 }, { rackId: 'x'.repeat(32_768) }])
    expect(() => fetch.encodeRequest(11, header, wrong)).toThrow(RangeError);
  const offset = { topics: [{ partitions: [{ fetchOffset: 2n ** 63n }] }] };
  expect(() => fetch.encodeRequest(11, header, offset)).toThrow(RangeError);
  expect(withoutSize(fetch.encodeRequest(11, header, { maxWaitMs: 1 }))).toEqual(right);
});

it('a broker that does not support the ApiVersions version responds in v0', () => {
  const refused = { errorCode: unsupportedVersion, apiKeys: [{ apiKey: 18, minVersion: 0, maxVersion: 2 }] };
  const frame = withoutSize(apiVersions.encodeResponse(0, 1, refused));
  expect(apiVersions.decodeResponse(4, frame).body).toMatchObject(refused);
});

it.each(['', '0100120000000200000000', 'ff'])(
  'the error code of ApiVersions is read before the invalid body %j',
  (rest) => {
    const { header, body } = apiVersions.decodeResponse(3, Buffer.from(`000000070023${rest}`, 'hex'));
    expect([header.correlationId, body.errorCode, body.apiKeys]).toEqual([7, unsupportedVersion, []]);
  },
);

it('messages that are written one after the other do not overwrite one another', () => {
  const frames = Array.from({ length: 5_000 }, (_, correlationId) =>
    withoutSize(fetch.encodeRequest(11, { correlationId, clientId: 'client' }, {})),
  );
  for (const [i, frame] of frames.entries()) expect(fetch.decodeRequest(11, frame).header.correlationId).toBe(i);
});

describe('a stream of frames', () => {
  it('is cut where the frames end, however the bytes arrive', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.uint8Array({ maxLength: 40 })),
        fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 }),
        (frames, cuts) => {
          const stream = Buffer.concat(frames.flatMap((frame) => [size(frame.length), frame]));
          const splitter = new FrameSplitter(40);
          const found: Buffer[] = [];
          for (let at = 0, cut = 0; at < stream.length; at += cuts[cut++ % cuts.length]!) {
            const chunk = Buffer.from(stream.subarray(at, at + cuts[cut % cuts.length]!));
            splitter.push(chunk);
            for (let frame = splitter.next(); frame !== null; frame = splitter.next()) found.push(Buffer.from(frame));
            chunk.fill(0xff); // the read buffer is reused
          }
          expect([splitter.bufferedBytes, splitter.isWithinFrame]).toEqual([0, false]);
          expect(found).toEqual(frames.map((frame) => Buffer.from(frame)));
        },
      ),
    );
  });

  it.each([-1, 41, 0x7fffffff])('ends at a size of %i bytes, before memory is taken for it', (claimed) => {
    const splitter = new FrameSplitter(40);
    splitter.push(size(claimed));
    expect(() => splitter.next()).toThrow(MalformedMessageError);
  });
});

function size(bytes: number): Buffer {
  const buffer = Buffer.alloc(4);
  buffer.writeInt32BE(bytes);
  return buffer;
}
