import { type Api, MalformedMessageError } from '@sendonce/kafka-protocol';
import { apis, embeddedMessages } from '../../packages/kafka-protocol/src/testkit/apis.testkit.ts';
import { mutated } from './byte-mutations.ts';
import type { FuzzTarget } from './fuzz-target.ts';
import type { RandomInput } from './random-input.ts';
import { tableValue } from './table-values.ts';

const frameSizeBytes = 4;

export const anyVersion = ({ versions }: Pick<Api, 'versions'>, random: RandomInput): number =>
  versions.min + random.below(versions.max - versions.min + 1);

/** A frame without its size, as an honest broker could send it. */
export function soundResponse(api: Api, version: number, random: RandomInput): Buffer {
  const pieces = api.encodeResponse(version, 1, tableValue(api.response, version, random));
  return Buffer.concat(pieces).subarray(frameSizeBytes);
}

function soundRequest(api: Api, version: number, random: RandomInput): Buffer {
  const header = { correlationId: 1, clientId: random.pick([null, 'client']) };
  return Buffer.concat(api.encodeRequest(version, header, tableValue(api.request, version, random))).subarray(
    frameSizeBytes,
  );
}

/** Every message of every table, from both ends. An input is the table's index in the list, the version, and the frame. */
function messageTarget(
  name: string,
  sound: (api: Api, version: number, random: RandomInput) => Buffer,
  decode: (api: Api, version: number, frame: Buffer) => void,
): FuzzTarget {
  return {
    name,
    generate: (random) => {
      const which = random.below(apis.length);
      const version = anyVersion(apis[which]!, random);
      const frame = sound(apis[which]!, version, random);
      return Buffer.concat([Buffer.from([which, version]), random.chance(0.1) ? frame : mutated(frame, random)]);
    },
    decode: (input) => outcomeOf(() => decode(apis[input[0]!]!, input[1]!, input.subarray(2))),
  };
}

function outcomeOf(decode: () => void): string {
  try {
    decode();
    return 'decoded';
  } catch (error) {
    if (error instanceof MalformedMessageError) return error.name;
    throw error;
  }
}

/** Messages within others, such as other members' subscriptions. An input is the table's index in the list, and the bytes. */
const embeddedMessageTarget: FuzzTarget = {
  name: 'embedded-message',
  generate: (random) => {
    const which = random.below(embeddedMessages.length);
    const message = embeddedMessages[which]!;
    const version = anyVersion(message, random);
    const bytes = message.encode(version, tableValue(message.fields, version, random));
    return Buffer.concat([Buffer.from([which]), random.chance(0.1) ? bytes : mutated(bytes, random)]);
  },
  decode: (input) => outcomeOf(() => embeddedMessages[input[0]!]!.decode(input.subarray(1))),
};

export const kafkaMessageTargets: readonly FuzzTarget[] = [
  messageTarget('any-request', soundRequest, (api, version, frame) => void api.decodeRequest(version, frame)),
  messageTarget('any-response', soundResponse, (api, version, frame) => void api.decodeResponse(version, frame)),
  embeddedMessageTarget,
];
