import { createProducer, type Producer } from '@sendonce/producer-core';
import { type KafkaBehindProxy, pickPorts } from '@sendonce/test-services';
import { type PostgresService, type RedisService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { Pool } from 'pg';
import { chaosPartitions, startChaosCluster } from '../run.ts';
import { Instance } from './instance.ts';
import { createTables } from './ledger.ts';
import { deadLetterTopic, topics } from './payment.ts';
import { Provider } from './provider.ts';

/** Real servers, none of them shared, and two instances of the service. */
export interface Deployment {
  readonly cluster: KafkaBehindProxy;
  readonly postgres: PostgresService;
  readonly redis: RedisService;
  readonly provider: Provider;
  readonly instances: readonly [Instance, Instance];
  readonly pool: Pool;
  /** Of another application. */
  readonly producer: Producer;
}

/** Everything that it starts ends with `started`. */
export async function deploy(started: AsyncDisposableStack): Promise<Deployment> {
  const [cluster, postgres, redis] = await Promise.all([
    startChaosCluster().then((server) => started.use(server)),
    startPostgres({ own: true }).then((server) => started.use(server)),
    startRedis({ own: true }).then((server) => started.use(server)),
  ]);
  for (const topic of [...topics, deadLetterTopic])
    await cluster.kafka.createTopic({ topic, partitions: chaosPartitions, replicationFactor: 3 });
  const pool = started.adopt(new Pool({ connectionString: postgres.url }), (each) => each.end());
  await pool.on('error', () => {}).query(createTables);
  const provider = started.use(new Provider());
  const environment = {
    KAFKA_BROKERS: cluster.bootstrap.join(','),
    DATABASE_URL: postgres.url,
    REDIS_URL: redis.url,
    PROVIDER_URL: await provider.listen(),
  };
  const [first, second] = (await pickPorts(2)).map((port) =>
    started.adopt(new Instance(port, environment), (each) => each.end('SIGKILL')),
  );
  await Promise.all([first!.start(), second!.start()]);
  const transport = createKafkaTransport({ brokers: cluster.bootstrap });
  const producer = started.use(await createProducer({ transport, logger: () => {} }));
  return { cluster, postgres, redis, provider, instances: [first!, second!], pool, producer };
}
