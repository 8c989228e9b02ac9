import {
  type Api,
  apiVersions,
  type Fields,
  fetch,
  findCoordinator,
  type Given,
  listOffsets,
  metadata,
  produce,
  protocolErrorCodes,
  type ValueOf,
} from '@sendonce/kafka-protocol';
import type { Runtime } from '@sendonce/producer-core/transport';
import type { MemoryCluster } from '@sendonce/transport-memory';
import type { SimulatedSocket } from '../wire/simulated-socket.ts';

interface Snapshot {
  readonly self: { readonly nodeId: number; readonly host: string; readonly port: number };
  readonly versions: ValueOf<typeof apiVersions.response>;
  readonly cluster: ValueOf<typeof metadata.response>;
  /** The log ends by topic and partition. */
  readonly ends: ReadonlyMap<string | null, ReadonlyMap<number, number>>;
}

/**
 * A broker that has lost its controller, as its clients see it. Like Kafka, it serves its last metadata and log ends, returns empty fetches without an
 * error, names itself as coordinator, and fails writes. Any other request ends its connection. `cut-off-broker.long.test.ts` has the same fault on real Kafka.
 */
export class CutOffBroker {
  readonly #last: Snapshot;
  readonly #runtime: Runtime;
  readonly #produceError: number;

  private constructor(last: Snapshot, runtime: Runtime, produceError: number) {
    this.#last = last;
    this.#runtime = runtime;
    this.#produceError = produceError;
  }

  static async from(
    cluster: MemoryCluster,
    nodeId: number,
    runtime: Runtime,
    produceError: number,
  ): Promise<CutOffBroker> {
    const transport = cluster.transport();
    const options = { timeoutMs: 5_000, connection: 'snapshot' };
    const client = { clientSoftwareName: 'test', clientSoftwareVersion: '1' };
    const last = {
      self: { nodeId, ...cluster.addressOf(nodeId) },
      versions: (await transport.request(null, apiVersions, client, options)).body,
      cluster: (await transport.request(null, metadata, { topics: null }, options)).body,
    };
    await transport.close();
    const endsOf = ({ name, partitions }: Snapshot['cluster']['topics'][number]): Map<number, number> =>
      new Map(partitions.map(({ partitionIndex: index }) => [index, cluster.partition(name!, index).logEndOffset]));
    const ends = new Map(
      last.cluster.topics.filter(({ isInternal }) => !isInternal).map((topic) => [topic.name, endsOf(topic)]),
    );
    return new CutOffBroker({ ...last, ends }, runtime, produceError);
  }

  async serve(frame: Buffer, client: SimulatedSocket): Promise<void> {
    const version = frame.readInt16BE(6);
    const respond = async <Q extends Fields, R extends Fields>(
      api: Api<Q, R>,
      to: (body: ValueOf<Q>) => readonly [afterMs: number, body: Given<ValueOf<R>>],
    ): Promise<void> => {
      const { header, body } = api.decodeRequest(version, frame.subarray(4));
      const [afterMs, response] = to(body);
      await new Promise<void>((resolve) => void this.#runtime.schedule(afterMs, resolve));
      client.write(Buffer.concat(api.encodeResponse(version, header.correlationId, response)));
    };
    const { self, versions, cluster, ends } = this.#last;
    const errorCode = this.#produceError;
    switch (frame.readInt16BE(4)) {
      case apiVersions.key:
        return await respond(apiVersions, () => [0, versions]);
      case metadata.key:
        return await respond(metadata, ({ topics }) => [
          0,
          { ...cluster, topics: cluster.topics.filter(({ name }) => topics?.some((each) => each.name === name)) },
        ]);
      case findCoordinator.key:
        return await respond(findCoordinator, ({ coordinatorKeys }) => [
          0,
          { ...self, coordinators: coordinatorKeys.map((key) => ({ key, ...self })) },
        ]);
      case listOffsets.key:
        return await respond(listOffsets, ({ topics }) => [
          0,
          {
            topics: topics.map(({ name, partitions }) => ({
              name,
              partitions: partitions.map(({ partitionIndex }) => ({
                partitionIndex,
                offset: BigInt(ends.get(name)!.get(partitionIndex)!),
              })),
            })),
          },
        ]);
      case fetch.key:
        return await respond(fetch, ({ topics }) => [
          500,
          {
            responses: topics.map(({ topicId, partitions }) => ({
              topicId,
              partitions: partitions.map(({ partition, fetchOffset }) => ({
                partitionIndex: partition,
                highWatermark: fetchOffset,
                lastStableOffset: fetchOffset,
                records: [],
              })),
            })),
          },
        ]);
      case produce.key:
        return await respond(produce, ({ topicData, timeoutMs }) => [
          errorCode === protocolErrorCodes.REQUEST_TIMED_OUT ? timeoutMs - 500 : 0,
          {
            responses: topicData.map(({ topicId, partitionData }) => ({
              topicId,
              partitionResponses: partitionData.map(({ index }) => ({ index, errorCode, baseOffset: -1n })),
            })),
          },
        ]);
      default:
        client.destroy();
    }
  }
}
