import { type Given, metadata, type ValueOf } from '@sendonce/kafka-protocol';
import { expect, test } from 'vitest';
import { metadataRequest } from './metadata.ts';

type Response = Given<ValueOf<(typeof metadata)['response']>>;

const frameSizeBytes = 4;
const topicId = Buffer.alloc(16, 0xaa).toString('base64url');

function read(response: Response, version = 12) {
  const frame = Buffer.concat(metadata.encodeResponse(version, 1, response)).subarray(frameSizeBytes);
  return metadataRequest(['a', 'x'], false).read(metadata.decodeResponse(version, frame).body, version);
}

test('a Metadata response is decoded into brokers, topic IDs, topic errors, and sorted partitions with their leader epochs', () => {
  const partition = (partitionIndex: number, leaderId: number) => ({
    partitionIndex,
    leaderId,
    leaderEpoch: 7,
    replicaNodes: [2, 3],
    isrNodes: [2],
    offlineReplicas: [3],
  });
  const replicas = { replicas: [2, 3], inSyncReplicas: [2], offlineReplicas: [3] };
  expect(
    read({
      brokers: [{ nodeId: 2, host: 'h', port: 9092 }],
      topics: [
        { name: 'a', topicId, partitions: [partition(1, 2), partition(0, -1)] },
        { errorCode: 3, name: 'x', partitions: [partition(0, 2)] },
      ],
    }),
  ).toEqual({
    brokers: [{ brokerId: 2, host: 'h', port: 9092 }],
    topics: [
      {
        topic: 'a',
        errorCode: 0,
        topicId,
        partitions: [
          { partition: 0, errorCode: 0, leader: -1, leaderEpoch: 7, ...replicas },
          { partition: 1, errorCode: 0, leader: 2, leaderEpoch: 7, ...replicas },
        ],
      },
      { topic: 'x', errorCode: 3, partitions: [] },
    ],
  });
});

test('when a starting broker’s Metadata response lacks a controller or brokers, the transport throws a retriable error instead of reporting topics as unknown', () => {
  const brokers = [{ nodeId: 2, host: 'h', port: 9092 }];
  const topics = [{ errorCode: 3, name: 'x' }];
  for (const starting of [
    { brokers, topics },
    { controllerId: 2, topics },
  ])
    expect(() => read(starting)).toThrow(expect.objectContaining({ errorCode: 8, retriable: true }));
  expect(read({ clusterId: 'c', controllerId: 2, brokers, topics })).toMatchObject({
    clusterId: 'c',
    topics: [{ errorCode: 3 }],
  });
});

test('the size limit for a Metadata response allows for 10,000 brokers and 20,000 partitions per requested topic, up to 16 MiB', () => {
  const replicas = [1_000_001, 1_000_002, 1_000_003, 1_000_004, 1_000_005, 1_000_006];
  const partitions = Array.from({ length: 20_000 }, (_, partitionIndex) => ({
    partitionIndex,
    replicaNodes: replicas,
    isrNodes: replicas,
  }));
  const host = `broker-1000000.${'kafka.internal.'.repeat(4)}example.com`;
  const brokers = Array.from({ length: 10_000 }, (_, nodeId) => ({ nodeId, host, port: 9_092 }));
  const bytesOf = (response: Response) => Buffer.concat(metadata.encodeResponse(4, 1, response)).length;
  const longest = (...topics: string[]) => metadataRequest(topics, false).maxResponseBytes!;
  expect(longest()).toBeGreaterThan(bytesOf({ brokers }));
  expect(longest()).toBeLessThan(2 * bytesOf({ brokers }));
  const response = { brokers, topics: [{ name: 'a', partitions }] };
  expect(longest('a')).toBeGreaterThan(bytesOf(response));
  expect(longest('a')).toBeLessThan(2 * bytesOf(response));
  expect(longest(...new Array<string>(1_000).fill('a'))).toBe(16 * 1024 * 1024);
});

test('when a Metadata response has a top-level error code, the transport throws an error, which is retriable for REBOOTSTRAP_REQUIRED', () => {
  expect(() => read({ errorCode: 129 }, 13)).toThrow(expect.objectContaining({ errorCode: 129, retriable: true }));
  expect(() => read({ errorCode: 42 }, 13)).toThrow(expect.objectContaining({ errorCode: 42, retriable: false }));
});

const broker = { nodeId: 1, host: 'h', port: 9092 };

test.each<[string, Response, string]>([
  ['a line break in a host name', { brokers: [{ ...broker, host: 'a\nINFO b' }] }, 'invalid address'],
  ['an empty host name', { brokers: [{ ...broker, host: '' }] }, 'invalid address'],
  ['a host of 3,000 characters', { brokers: [{ ...broker, host: 'x'.repeat(3_000) }] }, 'invalid address'],
  ['a port above 65535', { brokers: [{ ...broker, port: 70_000 }] }, 'invalid address'],
  ['more brokers than any cluster has', { brokers: new Array(10_001).fill(broker) }, '10001 brokers'],
  ['far more topics than were asked for', { topics: new Array(1_003).fill({ name: 'a' }) }, '1003 topics'],
  [
    'more partitions than a topic may have',
    { topics: [{ name: 'a', partitions: new Array(20_001).fill({}) }] },
    '20001 partitions',
  ],
])('a Metadata response with %s is rejected as malformed', (_, response, what) => {
  expect(() => read(response)).toThrow(what);
});
