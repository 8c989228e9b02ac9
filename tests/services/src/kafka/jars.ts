import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fetchOnce, run } from '../downloads.ts';

/** The suites run on this version. Some also run on 3.9 or 3.5, because brokers' rules differ before 4.0 and before 3.6. */
export const defaultKafkaVersion = '4.4.0';
/** The version that our protocol tables and the test broker model. Only the tests that compare them with Kafka use it. */
export const modelledKafkaVersion = '4.1.1';

export type KafkaVersion = typeof defaultKafkaVersion | typeof modelledKafkaVersion | '3.9.1' | '3.5.2';

// The jars come without a logging back end; without one a broker that can't start says nothing.
export const loggingBackEnd = (version: KafkaVersion): string =>
  version.startsWith('3.') ? 'org.slf4j:slf4j-reload4j:1.7.36' : 'org.apache.logging.log4j:log4j-slf4j-impl:2.24.3';

function projectFile(dependencies: readonly string[]): string {
  const elements = dependencies.map((coordinates) => {
    const [group, artifact, number] = coordinates.split(':');
    return `<dependency><groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${number}</version></dependency>`;
  });
  return `<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>sendonce</groupId><artifactId>kafka-for-tests</artifactId><version>1</version>
<dependencies>${elements.join('')}</dependencies></project>\n`;
}

/**
 * The folder with these artifacts (`group:artifact:version`) and their dependencies. The first call for a name fetches them from Maven
 * Central; later ones, in whatever process, find them.
 */
export function mavenJars(name: string, artifacts: readonly string[]): Promise<string> {
  return fetchOnce(name, async (folder) => {
    writeFileSync(join(folder, 'pom.xml'), projectFile(artifacts));
    await run('mvn', ['-q', '-B', 'dependency:copy-dependencies', '-DoutputDirectory=.'], folder);
  });
}

export function kafkaJars(version: KafkaVersion = defaultKafkaVersion): Promise<string> {
  return mavenJars(join('kafka', version), [
    `org.apache.kafka:kafka_2.13:${version}`,
    `org.apache.kafka:kafka-tools:${version}`,
    loggingBackEnd(version),
  ]);
}
