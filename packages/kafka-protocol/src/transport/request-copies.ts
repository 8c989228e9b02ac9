import { protocolErrorCodes, protocolErrorName } from '../wire/error-codes.ts';
import type { ClusterMetadata, PartitionResult, ProduceRequest } from './transport.ts';

// A lost response calls for another try, and a slow one for patience. When the retry of a silent produce request is silent too, both
// happen: the retry keeps its connection and its whole timeout, and a copy goes out on a new connection whenever another retry would
// have. The broker discards the duplicates by their sequence numbers, and the first response is used. Traces and metrics do not count
// the copies.
//
// The request fails, as it would without copies, if a copy fails or a partition has moved: the producer then decides where to try next.
// The end of the request closes every copy's connection, so that no copy arrives later.

// See rule T2 (an error says whether anything was sent).
/** An error in one response does not show that no other copy was stored, so it becomes a timeout, whose effect is unknown. */
export function resultsAfterCopies(results: readonly PartitionResult[]): PartitionResult[] {
  return results.map((result) =>
    result.errorCode === protocolErrorCodes.NONE
      ? result
      : {
          ...result,
          errorCode: protocolErrorCodes.REQUEST_TIMED_OUT,
          errorMessage: `one copy of the request got ${protocolErrorName(result.errorCode)}, and another no response`,
        },
  );
}

/** Whether the broker still leads every partition of the request. */
export function leadsAll(brokerId: number, { partitions }: ProduceRequest, { topics }: ClusterMetadata): boolean {
  return partitions.every(
    ({ topic, partition }) => topics.find((each) => each.topic === topic)?.partitions[partition]?.leader === brokerId,
  );
}

/** The topics of a request, each once. */
export const topicsOf = ({ partitions }: ProduceRequest): string[] => [
  ...new Set(partitions.map(({ topic }) => topic)),
];
