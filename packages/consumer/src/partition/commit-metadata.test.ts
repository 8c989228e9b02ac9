import { expect, test } from 'vitest';
import { decodeMetadata, encodeMetadata } from './commit-metadata.ts';

const reading = { id: 'k3x9', storedTo: 42, created: null, movedBack: null };

test.each([
  [1, '', { reading: null, initialCount: null }],
  [1, 'sendonce reading k3x9 stored 42', { reading, initialCount: null }],
  [2, 'sendonce partitions 0', { reading: null, initialCount: 0 }],
  [2, 'sendonce reading k3x9 stored 42; sendonce partitions 12', { reading, initialCount: 12 }],
])('format %i: %j is read and written', (_, text, metadata) => {
  expect(decodeMetadata(text)).toEqual(metadata);
  expect(encodeMetadata(metadata)).toBe(text);
});

test.each([null, 'host-7', 'sendonce partitions many'])('foreign metadata %j says nothing', (text) => {
  expect(decodeMetadata(text)).toEqual({ reading: null, initialCount: null });
});
