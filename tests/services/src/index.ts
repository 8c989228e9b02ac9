/** Services for tests, the demo and the benchmarks. Not published. */

export {
  apiKeys,
  type FaultKind,
  type FaultMatch,
  FaultPlan,
  type FaultRates,
  type OrderedFault,
  seededRandom,
} from './fault-proxy/faults.ts';
export { type FaultProxy, startFaultProxy } from './fault-proxy/proxy.ts';
export { provideGo } from './go.ts';
export { type JavaService, startJavaService } from './java-service.ts';
export { quickJvmArgs } from './jvm.ts';
export { type KafkaBehindProxy, startKafkaBehindProxy } from './kafka/behind-proxy.ts';
export type { BrokerState } from './kafka/broker-process.ts';
export type { SecuredListeners } from './kafka/broker-properties.ts';
export type { KafkaCluster, KafkaOptions, SecuredBootstrap } from './kafka/cluster.ts';
export { describedProducers } from './kafka/described-producers.ts';
export { defaultKafkaVersion, kafkaJars, mavenJars, modelledKafkaVersion } from './kafka/jars.ts';
export { kafkaToolArgs } from './kafka/programs.ts';
export { rawRequest } from './kafka/raw-request.ts';
export { startKafka } from './kafka/start-kafka.ts';
export {
  createTopics,
  createTopicsBy,
  type NewTopic,
  offsetsOf,
  readAllRecords,
  type StoredRecord,
  withAdmin,
  withAdminOf,
} from './kafka/topics.ts';
export { startMirrorMaker } from './mirror-maker.ts';
export { pickPorts } from './ports.ts';
export { providePythonClient } from './python-client.ts';
export { cacheFolder, servicesFolder } from './repository.ts';
