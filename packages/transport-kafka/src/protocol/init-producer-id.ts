import { initProducerId, protocolErrorCodes, type VersionRange } from '@sendonce/kafka-protocol';
import type { ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import { maxShortFrameBytes } from './frame-reader.ts';
import type { RequestSpec } from './request-spec.ts';
import { responseError } from './response-error.ts';

export const producerIdVersions: VersionRange = { min: 0, max: 5 };

type Tables = typeof initProducerId;

/** Requests a new non-transactional producer ID (KIP-98). */
export const initProducerIdRequest: RequestSpec<Tables['request'], Tables['response'], ProducerIdentity> = {
  api: initProducerId,
  versions: producerIdVersions,
  // Brokers ignore the timeout without a transactional ID; the Java client also sends its default.
  body: { transactionalId: null, transactionTimeoutMs: 60_000 },
  maxResponseBytes: maxShortFrameBytes,
  read: ({ errorCode, producerId, producerEpoch }) => {
    if (errorCode !== 0) throw responseError('the InitProducerId request', errorCode, whatToDo(errorCode));
    return { producerId, epoch: producerEpoch };
  },
};

/** Since Kafka 2.8, WRITE on any topic implies IDEMPOTENT_WRITE (KIP-679). */
function whatToDo(errorCode: number): string {
  return errorCode === protocolErrorCodes.CLUSTER_AUTHORIZATION_FAILED
    ? ' Grant this client WRITE on a topic, or IDEMPOTENT_WRITE on the cluster.'
    : '';
}
