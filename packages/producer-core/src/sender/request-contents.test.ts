import { gunzipSync, gzipSync } from 'node:zlib';
import type { CompressionCodec } from '@sendonce/kafka-protocol/record-batch';
import { expect, test } from 'vitest';
import { bench, benchWithOpenGate, inFlight, nextRequest, send } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

function benchWithCodec(compress: (bytes: Uint8Array) => Uint8Array, options = {}) {
  const compression: CompressionCodec = { name: 'gzip', id: 1, compress, decompress: (bytes) => gunzipSync(bytes) };
  const transport = new ScriptedTransport();
  transport.codecs = [compression];
  return bench({ compression, ...options }, transport);
}

test('C1: the batch of a synchronous codec is sent compressed, and its retry has the same bytes', async () => {
  const b = await benchWithCodec((bytes) => gzipSync(bytes));
  const value = 'a'.repeat(1_000);
  const { request } = await inFlight(b, value);
  expect(request.batch.values).toEqual([value]);
  expect(request.batch.hex.length / 2).toBeLessThan(200);
  request.lose();
  expect((await nextRequest(b)).batch).toEqual(request.batch);
});

test('C2: a batch for which a synchronous codec throws fails, and the next one takes its sequence numbers', async () => {
  const b = await benchWithCodec((bytes) => {
    if (Buffer.from(bytes).includes('bad')) throw new Error('The codec has failed.');
    return gzipSync(bytes);
  });
  const bad = send(b, 'bad');
  await b.runtime.advance(10);
  expect(bad.error).toMatchObject({ deliveryStatus: 'not-stored', cause: { message: 'The codec has failed.' } });
  const { request } = await inFlight(b, 'good');
  expect(request.batch).toMatchObject({ values: ['good'], epoch: 0, baseSequence: 0 });
});

test('a batch that its codec has made larger than maxRequestSize is sent, and does not hold up its partition', async () => {
  const padded = (bytes: Uint8Array) => Buffer.concat([gzipSync(bytes), Buffer.alloc(2_000)]);
  const b = await benchWithCodec(padded, { batchSize: 512, maxRequestSize: 1_024 });
  const { request } = await inFlight(b, 'a');
  expect(request.batch.values).toEqual(['a']);
});

test('C12: a response without a result for the batch acknowledges nothing, and the batch is retried', async () => {
  const b = await benchWithOpenGate();
  const { sends, request } = await inFlight(b, 'a');
  request.injectError([]);
  const retry = await nextRequest(b);
  expect([sends, retry.batch]).toEqual([[{}], request.batch]);
});
