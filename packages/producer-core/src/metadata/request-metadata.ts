import type { ClusterMetadata, MetadataOptions, Transport } from '@sendonce/kafka-protocol/transport';
import { asError } from '../as-error.ts';

/** Requests metadata from any transport. A synchronous throw or a rejection with a non-error counts as an ordinary failure. */
export function requestMetadata(
  transport: Transport,
  topics: readonly string[],
  options: MetadataOptions | undefined,
  onAnswer: (metadata: ClusterMetadata) => void,
  onFailure: (error: Error) => void,
): void {
  let response: Promise<ClusterMetadata>;
  try {
    response = transport.metadata(topics, options);
  } catch (error) {
    response = Promise.reject(error);
  }
  response.then(onAnswer, (reason: unknown) => onFailure(asError(reason)));
}
