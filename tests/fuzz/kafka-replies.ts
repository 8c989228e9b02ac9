import { type Api, type Fields, type Given, MalformedMessageError, type ValueOf } from '@sendonce/kafka-protocol';
import { type ProduceRequest, ProtocolError } from '@sendonce/producer-core/transport';
import { apiVersionsRequest } from '../../packages/transport-kafka/src/protocol/api-versions.ts';
import {
  FrameLengthError,
  FrameReader,
  maxFrameBytes,
} from '../../packages/transport-kafka/src/protocol/frame-reader.ts';
import { initProducerIdRequest } from '../../packages/transport-kafka/src/protocol/init-producer-id.ts';
import { metadataRequest } from '../../packages/transport-kafka/src/protocol/metadata.ts';
import { produceRequest } from '../../packages/transport-kafka/src/protocol/produce.ts';
import type { RequestSpec } from '../../packages/transport-kafka/src/protocol/request-spec.ts';
import { SaslError } from '../../packages/transport-kafka/src/sasl/mechanism.ts';
import {
  maxIterations,
  minIterations,
  readChallenge,
  readSignature,
} from '../../packages/transport-kafka/src/sasl/scram.ts';
import { TextGuard } from '../../packages/transport-kafka/src/text-guard.ts';
import { mutated } from './byte-mutations.ts';
import type { FuzzTarget } from './fuzz-target.ts';
import { soundResponse } from './kafka-messages.ts';
import type { RandomInput } from './random-input.ts';

// What the transport makes of responses. An input is one byte for the version, then the frame as the connection hands it on.

const frameSizeBytes = 4;
const idOf = (byte: number): string => Buffer.alloc(16, byte).toString('base64url');
const request: ProduceRequest = {
  acks: 'all',
  timeoutMs: 1_000,
  partitions: [
    { topic: 'a', topicId: idOf(1), partition: 0, batch: Buffer.alloc(1) },
    { topic: 'b', topicId: idOf(2), partition: 5, batch: Buffer.alloc(1) },
    { topic: 'a', topicId: idOf(1), partition: 1, batch: Buffer.alloc(1) },
  ],
};
const texts = new TextGuard({ password: 'hunter2-secret' });
/** What a text may be at most when it was cut, with every character escaped. */
const cleanTextMax = 300 * '\\u{10ffff}'.length + 40;

/** What a broker said may stand in a log. */
function assertClean(text: string): void {
  if (text.length > cleanTextMax || /[\p{C}\p{Zl}\p{Zp}]|hunter2-secret/u.test(text))
    throw new Error(`an error text came through: ${JSON.stringify(text)}`);
}

/** Fields of objects take memory: as many objects as the reply has bytes are too many. */
function assertInProportion(objects: number, bytes: number): void {
  if (objects > bytes) throw new Error(`${objects} objects out of ${bytes} bytes`);
}

/** Of the partitions that were asked for, as most responses are; the rest is up to chance. */
function soundProduceResponse(random: RandomInput): Given<ValueOf<Fields>> {
  const partition = (index: number) => ({
    index,
    errorCode: random.pick([0, 0, 6, 10, 87]),
    baseOffset: BigInt(random.below(1000)),
    recordErrors: random.chance(0.3) ? [{ batchIndexErrorMessage: 'the record is bad' }] : [],
    errorMessage: random.pick([null, 'no\nINFO hunter2-secret']),
    currentLeader: random.chance(0.3) ? { leaderId: 2, leaderEpoch: 7 } : undefined,
  });
  const responses = [
    { name: 'a', topicId: idOf(1), partitionResponses: [partition(0), partition(1)] },
    { name: 'b', topicId: idOf(2), partitionResponses: [partition(5)] },
  ];
  return { responses, nodeEndpoints: random.chance(0.3) ? [{ nodeId: 2, host: 'b', port: 9092 }] : [] };
}

interface ReplyKind<Q extends Fields, R extends Fields, T> {
  readonly name: string;
  readonly spec: RequestSpec<Q, R, T>;
  /** Default: any that the table allows. */
  readonly sound?: (random: RandomInput) => Given<ValueOf<Fields>>;
  /** Throws when what was read is out of proportion. */
  check(read: T, bytes: number): void;
}

function replyTarget<Q extends Fields, R extends Fields, T>({
  name,
  spec,
  sound,
  check,
}: ReplyKind<Q, R, T>): FuzzTarget {
  const api = spec.api as unknown as Api;
  const { min, max } = spec.versions;
  return {
    name,
    generate: (random) => {
      const version = min + random.below(max - min + 1);
      const frame = sound
        ? Buffer.concat(api.encodeResponse(version, 1, sound(random))).subarray(frameSizeBytes)
        : soundResponse(api, version, random);
      // The version stays: one that was not agreed on is never decoded.
      return Buffer.concat([Buffer.from([version]), random.chance(0.1) ? frame : mutated(frame, random)]);
    },
    decode: (input) => {
      const version = input[0]!;
      try {
        check(spec.read(spec.api.decodeResponse(version, input.subarray(1)).body, version), input.length);
        return 'decoded';
      } catch (error) {
        if (error instanceof MalformedMessageError || error instanceof ProtocolError) return error.name;
        throw error;
      }
    },
  };
}

const replyTargets: readonly FuzzTarget[] = [
  replyTarget({
    name: 'api-versions-reply',
    spec: apiVersionsRequest(3),
    check: ({ versions }, bytes) => assertInProportion(versions.size, bytes),
  }),
  replyTarget({ name: 'init-producer-id-reply', spec: initProducerIdRequest, check: () => {} }),
  replyTarget({
    name: 'metadata-reply',
    spec: metadataRequest(['a', 'b', 'c'], false),
    check: ({ brokers, topics }, bytes) => {
      const partitions = topics.reduce((sum, topic) => sum + topic.partitions.length, 0);
      assertInProportion(brokers.length + topics.length + partitions, bytes);
    },
  }),
  replyTarget({
    name: 'produce-reply',
    spec: produceRequest(request, { texts, onHints: () => {} }),
    sound: soundProduceResponse,
    check: (results) => {
      if (results.length !== request.partitions.length || results.includes(undefined as never))
        throw new Error(`${results.length} results for ${request.partitions.length} partitions`);
      for (const { errorMessage = '' } of results) assertClean(errorMessage);
    },
  }),
];

/** A stream of frames, cut into chunks at positions that its own bytes choose. */
const frameTarget: FuzzTarget = {
  name: 'frames',
  generate: (random) => {
    const frames = Array.from({ length: random.below(6) }, () => {
      const frame = random.bytes(8 + random.below(300));
      frame.writeInt32BE(frame.length - 4, 0);
      return frame;
    });
    const stream = Buffer.concat([...frames, random.bytes(4)]);
    return random.chance(0.2) ? stream.subarray(0, stream.length - 4) : mutated(stream, random);
  },
  decode: (input) => {
    let framed = 0;
    const reader = new FrameReader(({ length }) => {
      if (length > maxFrameBytes) throw new Error(`a frame of ${length} bytes`);
      framed += 4 + length;
    });
    try {
      for (let at = 0; at < input.length;) {
        const size = 1 + (input[at]! % 50);
        reader.push(input.subarray(at, at + size));
        at += size;
      }
    } catch (error) {
      if (error instanceof FrameLengthError) return 'FrameLengthError';
      throw error;
    }
    if (framed > input.length) throw new Error(`${framed} bytes in frames out of ${input.length}`);
    return 'read';
  },
};

const ournonce = 'ournonce';

/** The two messages that a broker sends in SCRAM. */
const scramTarget: FuzzTarget = {
  name: 'scram-messages',
  generate: (random) => {
    const iterations = random.pick([1, 4096, 4096, maxIterations + 1, 2 ** 31 - 1]);
    const challenge = `r=${ournonce}${random.below(99)},s=c2FsdA==,i=${iterations}`;
    const sound = Buffer.from(random.pick([challenge, challenge, 'v=AAAA', 'e=other-error']));
    return random.chance(0.3) ? sound : mutated(sound, random);
  },
  decode: (input) => {
    const said = input.toString();
    try {
      if (!said.startsWith('r')) return `signature of ${readSignature(said).length > 0 ? 'some' : 'no'} bytes`;
      const { iterations } = readChallenge(said, ournonce);
      if (!(iterations >= minIterations && iterations <= maxIterations)) throw new Error(`${iterations} iterations`);
      return 'challenge';
    } catch (error) {
      if (error instanceof SaslError) return 'SaslError';
      throw error;
    }
  },
};

export const kafkaReplyTargets: readonly FuzzTarget[] = [...replyTargets, frameTarget, scramTarget];
