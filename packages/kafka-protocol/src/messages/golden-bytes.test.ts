import { expect, it } from 'vitest';
import { initProducerId, metadata, produce } from '../index.ts';

// What other programs read, written down by hand: encoder and decoder could be wrong in the same way.

const header = { correlationId: 9, clientId: 'me' };
const hex = (pieces: readonly Uint8Array[]) => Buffer.concat(pieces).toString('hex');
/** With the size in front. Parts are separated for the eye. */
function frame(...parts: readonly string[]): string {
  const content = parts.join('').replaceAll(' ', '');
  return (content.length / 2).toString(16).padStart(8, '0') + content;
}

const body = {
  acks: -1,
  timeoutMs: 30_000,
  topicData: [
    {
      name: 'a',
      topicId: Buffer.alloc(16, 0xaa).toString('base64url'),
      partitionData: [{ index: 5, records: [Buffer.from('xyz')] }],
    },
  ],
};

it('Produce 7: lengths of four bytes, texts of two', () => {
  expect(hex(produce.encodeRequest(7, header, body))).toBe(
    frame('0000 0007 00000009 0002 6d65', 'ffff ffff 00007530 00000001', '0001 61 00000001 00000005 00000003 78797a'),
  );
});

it('Produce 9 and 13: compact lengths and tags, and the topic’s name or its id', () => {
  const head = (version: string) => `0000 ${version} 00000009 0002 6d65 00`;
  const rest = '02 00000005 04 78797a 00 00 00';
  expect(hex(produce.encodeRequest(9, header, body))).toBe(frame(head('0009'), '00 ffff 00007530 02', '02 61', rest));
  expect(hex(produce.encodeRequest(13, header, body))).toBe(
    frame(head('000d'), '00 ffff 00007530 02', 'aa'.repeat(16), rest),
  );
});

it('Metadata 12: a topic by name, without an id', () => {
  const request = { topics: [{ name: 'a' }], allowAutoTopicCreation: false };
  expect(hex(metadata.encodeRequest(12, header, request))).toBe(
    frame('0003 000c 00000009 0002 6d65 00', '02', '00'.repeat(16), '02 61 00', '00 00 00'),
  );
});

it('InitProducerId 1 and 4: no transactional id, and from v3 on no producer ID', () => {
  const request = { transactionalId: null, transactionTimeoutMs: 60_000 };
  expect(hex(initProducerId.encodeRequest(1, header, request))).toBe(
    frame('0016 0001 00000009 0002 6d65', 'ffff 0000ea60'),
  );
  expect(hex(initProducerId.encodeRequest(4, header, request))).toBe(
    frame('0016 0004 00000009 0002 6d65 00', '00 0000ea60 ffffffffffffffff ffff 00'),
  );
});
