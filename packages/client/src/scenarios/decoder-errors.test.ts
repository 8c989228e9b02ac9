import { once } from 'node:events';
import { createServer } from 'node:http';
import { KMS } from '@aws-sdk/client-kms';
import { memoryStore } from '@sendonce/consumer-dedup';
import { untilWith } from '@sendonce/test-services/until';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import { start } from '../testkit/service.testkit.ts';

const ledger = { groupId: 'ledger', topics: ['orders'], handle() {} };
const until = untilWith({ timeoutMs: 20_000, intervalMs: 20 });

describe('a decoder that decrypts with AWS’s client', () => {
  async function startDecrypting(status, errorName) {
    const kms = { status };
    const server = createServer((_, response) => {
      response.statusCode = kms.status;
      if (errorName) response.setHeader('x-amzn-errortype', errorName);
      response.end(JSON.stringify(kms.status === 200 ? { Plaintext: btoa('x') } : { message: 'The request failed.' }));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const client = new KMS({
      endpoint: `http://127.0.0.1:${server.address().port}`,
      region: 'eu-west-1',
      defaultsMode: 'legacy',
      maxAttempts: 1,
      credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    });
    onTestFinished(() => client.destroy());
    const { sendonce, kafka } = await start();
    const handle = vi.fn();
    const decode = (bytes) => client.decrypt({ CiphertextBlob: bytes });
    await sendonce.consume({ ...ledger, deadLetterTopic: 'billing.dlq', decode, handle });
    await sendonce.publish({ topic: 'orders', value: 'sealed' });
    return { kms, sendonce, handle, deadLetters: () => kafka.records('billing.dlq').length };
  }

  test.each([
    [500, ''],
    [503, ''],
    [429, ''],
    [400, 'ThrottlingException'],
    [400, 'Throttling'],
    [400, 'ProvisionedThroughputExceededException'],
    [400, 'RequestLimitExceeded'],
    [400, 'TooManyRequestsException'],
  ])('makes its event wait during status %i %s', async (status, errorName) => {
    const { kms, sendonce, handle, deadLetters } = await startDecrypting(status, errorName);
    await until(() =>
      expect(`${sendonce.health().reasons} ${deadLetters()}`).toMatch(/Waiting for a service that decode needs|1$/),
    );
    kms.status = 200;
    await sendonce.idle();
    expect([handle.mock.calls.length, deadLetters()]).toEqual([1, 0]);
  });

  test.each([
    [400, ''],
    [403, ''],
    [404, ''],
    [400, 'InvalidCiphertextException'],
    [400, 'LimitExceededException'],
  ])('has its event dead-lettered after status %i %s', async (status, errorName) => {
    const { sendonce, handle, deadLetters } = await startDecrypting(status, errorName);
    await sendonce.idle();
    expect([handle.mock.calls.length, deadLetters()]).toEqual([0, 1]);
  });
});

describe.each([
  ['a short value', 'pan=41111111'],
  ['a long value', `{"customer":"a long name","pan":x41111111,"note":"a long note"}`],
  ['a value with line breaks and quotes', 'x"\n41111111"'],
])('neither the log nor health() quotes %s that is not JSON', (_, value) => {
  const parse = (bytes) => JSON.parse(bytes);
  test.each([
    ['a schema', { decode: z.object({ id: z.string() }) }],
    ['the decoder’s own JSON.parse', { decode: parse }],
    ['the handler’s own JSON.parse', { handle: (message) => parse(message.value) }],
    ['a pointer in dedup.key', { dedup: { store: memoryStore(), key: { jsonPointer: '/id' } } }],
    ['a function in dedup.key', { dedup: { store: memoryStore(), key: (message) => parse(message.value).id } }],
  ])('if %s meets it', async (_, options) => {
    const { sendonce, logs } = await start();
    await sendonce.consume({ ...ledger, ...options });
    await sendonce.publish({ topic: 'orders', value });
    await until(() => expect(sendonce.health().reasons.join()).toContain('offset 0'));
    await until(() => expect(JSON.stringify(logs)).toContain('JSON'));
    // The digits also occur by chance inside an ID or a time.
    expect(JSON.stringify([sendonce.health(), logs])).not.toMatch(/(?<![\da-f.-])4111/);
  });
});

test('a failure policy gets a SyntaxError without the value as the cause', async () => {
  const { sendonce } = await start();
  const onFailure = vi.fn(() => ({ outcome: 'skipped' }));
  await sendonce.consume({ ...ledger, decode: z.object({}), onFailure });
  await sendonce.publish(['pan=41111111', '{"a" 1}'].map((value) => ({ topic: 'orders', key: 'a', value })));
  await sendonce.idle();
  const [quoting, other] = onFailure.mock.calls.map(([{ error }]) => error);
  expect([quoting.cause, other.cause]).toEqual([expect.any(SyntaxError), expect.any(SyntaxError)]);
  expect(quoting.stack + quoting.cause.stack).not.toContain('41111111');
  expect(other.message).toContain('at position 5');
});
