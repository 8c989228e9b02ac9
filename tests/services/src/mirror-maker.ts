import { type JavaService, startJavaService } from './java-service.ts';
import type { KafkaCluster } from './kafka/cluster.ts';
import { loggingBackEnd } from './kafka/jars.ts';

const version = '4.1.1';
const internalTopics = [
  'checkpoints.topic',
  'heartbeats.topic',
  'offset-syncs.topic',
  'offset.storage',
  'status.storage',
  'config.storage',
];
const periodicTasks = ['refresh.topics', 'refresh.groups', 'emit.checkpoints', 'sync.group.offsets'];

/** These settings suit clusters of one broker, and shorten intervals that default to minutes. */
const testSettings = {
  ...Object.fromEntries(internalTopics.map((topic) => [`${topic}.replication.factor`, 1])),
  ...Object.fromEntries(periodicTasks.map((task) => [`${task}.interval.seconds`, 1])),
  'replication.factor': 1,
  'offset.storage.partitions': 1,
  'status.storage.partitions': 1,
  'emit.heartbeats.enabled': false,
  'sync.topic.acls.enabled': false,
};

/** Starts MirrorMaker 2 for these clusters, by alias. `settings` must enable a flow. It does not wait for the first copy. */
export function startMirrorMaker(
  clusters: Readonly<Record<string, KafkaCluster>>,
  settings: Readonly<Record<string, string | number>>,
): Promise<JavaService> {
  const addresses = Object.entries(clusters).map(([alias, { bootstrap }]) => [
    `${alias}.bootstrap.servers`,
    bootstrap.join(),
  ]);
  const properties = {
    clusters: Object.keys(clusters).join(),
    ...Object.fromEntries(addresses),
    ...testSettings,
    ...settings,
  };
  return startJavaService({
    name: `mirror-maker-${version}`,
    artifacts: [`org.apache.kafka:connect-mirror:${version}`, loggingBackEnd(version)],
    mainClass: 'org.apache.kafka.connect.mirror.MirrorMaker',
    args: ['mirror.properties'],
    properties: { 'mirror.properties': properties },
  });
}
