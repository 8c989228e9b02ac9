import { expect, test } from 'vitest';
import { decodeMetadata, encodeMetadata } from './commit-metadata.ts';

const reading = { id: 'k3x9', storedTo: 42, created: null, movedBack: null };

const topicTag = '0123456789abcdef0123';
const tagged = { ...reading, id: `${topicTag}k3x9_7` };
const nothing = { reading: null, initialCount: null, topicTag: null };

test.each([
  [1, '', {}],
  [1, 'sendonce reading k3x9 stored 42', { reading }],
  [2, 'sendonce partitions 0', { initialCount: 0 }],
  [2, 'sendonce reading k3x9 stored 42; sendonce partitions 12', { reading, initialCount: 12 }],
  [3, `sendonce topic ${topicTag}`, { topicTag }],
  [3, `sendonce topic ${topicTag}; sendonce partitions 12`, { topicTag, initialCount: 12 }],
  [3, `sendonce reading ${topicTag}k3x9_7 stored 42`, { topicTag, reading: tagged }],
])('format %i: %j is read and written', (_, text, metadata) => {
  expect(decodeMetadata(text)).toEqual({ ...nothing, ...metadata });
  expect(encodeMetadata({ ...nothing, ...metadata })).toBe(text);
});

test('a release that knows only format 2 finds its reading, ordinal and partition count in format 3', () => {
  const withReading = encodeMetadata({ reading: tagged, initialCount: 12, topicTag });
  expect(withReading).toMatch(/^sendonce reading [a-z\d]+_7 stored 42; sendonce partitions 12$/);
  expect(encodeMetadata({ reading: null, initialCount: 12, topicTag })).toMatch(/; sendonce partitions 12$/);
});

test.each([null, 'host-7', 'sendonce partitions many'])('foreign metadata %j is ignored', (text) => {
  expect(decodeMetadata(text)).toEqual(nothing);
});
