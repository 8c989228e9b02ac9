import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { quickJvmArgs } from '../jvm.ts';
import { dockerIsAvailable, findProgram, programs, providePrograms } from '../programs.ts';
import { type ClassArchive, classArchive } from './class-archive.ts';
import { defaultKafkaVersion, type KafkaVersion, kafkaJars } from './jars.ts';

export interface Command {
  readonly program: string;
  readonly args: readonly string[];
}

export type BrokerSignal = 'SIGTERM' | 'SIGKILL' | 'SIGSTOP' | 'SIGCONT';

/** A process that runs until it is signalled. */
export interface LastingCommand extends Command {
  /** The container to remove when we are gone: ending the program that we started does not end it. */
  readonly container: string | undefined;
  signal(pid: number, signal: BrokerSignal): void;
}

/** Where Kafka's Java programs come from, and how they are run. Arguments are those of `java`, without a class path. */
export interface KafkaPrograms {
  /** Where there is one, storage can be formatted without a JVM. */
  readonly bootstrapCheckpoint?: ClassArchive['bootstrapCheckpoint'] | undefined;
  /** One that ends by itself. */
  tool(jvmArgs: readonly string[], mainClass: string, args: readonly string[]): Command;
  /** A broker. `name` is unique on this machine. */
  broker(name: string, jvmArgs: readonly string[], propertiesFile: string): LastingCommand;
}

const brokerClass = 'kafka.Kafka';

/** The official image of a version. Its class path, and where `java` is, are the image's own. */
export const kafkaImage = (version: KafkaVersion) => `apache/kafka:${version}`;
const imageClassPath = '/opt/kafka/libs/*';

/**
 * Kafka for tests: Maven Central's jars on this machine's Java; else, where a Docker engine responds, the official image; else Java and
 * Maven are installed where that may be done, or an error says how to get them. `folder` holds everything a cluster writes.
 */
export async function kafkaPrograms(version: KafkaVersion, folder: string): Promise<KafkaPrograms> {
  const needed = [programs.java, programs.maven];
  const areThere = needed.every((program) => findProgram(program) !== null);
  if (!areThere && dockerIsAvailable()) return dockerPrograms(kafkaImage(version), folder);
  providePrograms(needed);
  const classPath = join(await kafkaJars(version), '*');
  const archive = await classArchive(version, classPath);
  const local = localPrograms([...(archive?.jvmArgs ?? []), '-cp', classPath]);
  return { ...local, bootstrapCheckpoint: archive?.bootstrapCheckpoint };
}

/** Arguments of `java`, up to the main class, that start one of Kafka's tools with little CPU. */
export async function kafkaToolArgs(): Promise<string[]> {
  const classPath = join(await kafkaJars(), '*');
  const archive = await classArchive(defaultKafkaVersion, classPath);
  return [...quickJvmArgs, ...(archive?.jvmArgs ?? []), '-cp', classPath];
}

function localPrograms(classPath: readonly string[]): KafkaPrograms {
  return {
    tool: (jvmArgs, mainClass, args) => ({ program: 'java', args: [...jvmArgs, ...classPath, mainClass, ...args] }),
    broker: (_, jvmArgs, propertiesFile) => ({
      program: 'java',
      args: [...jvmArgs, ...classPath, brokerClass, propertiesFile],
      container: undefined,
      signal: (pid, signal) => process.kill(pid, signal),
    }),
  };
}

const dockerSignal: Readonly<Record<BrokerSignal, readonly string[]>> = {
  SIGTERM: ['kill', '--signal', 'TERM'],
  SIGKILL: ['kill', '--signal', 'KILL'],
  SIGSTOP: ['pause'],
  SIGCONT: ['unpause'],
};

/**
 * The same programs in containers: on the host's network, since brokers listen on loopback and know one another by it, with the
 * cluster's folder at its own path, as the user who asks. (Docker Desktop offers the host's network only where it is switched on.)
 */
function dockerPrograms(image: string, folder: string): KafkaPrograms {
  const user = `${process.getuid?.() ?? 0}:${process.getgid?.() ?? 0}`;
  const run = (name: readonly string[], javaArgs: readonly string[]): Command => ({
    program: 'docker',
    args: [
      ...['run', '--rm', '--interactive', ...name, '--network', 'host', '--user', user],
      ...['--volume', `${folder}:${folder}`, '--entrypoint', 'java', image],
      ...javaArgs,
    ],
  });
  const classPath = ['-cp', imageClassPath];
  return {
    tool: (jvmArgs, mainClass, args) => run([], [...jvmArgs, ...classPath, mainClass, ...args]),
    broker: (name, jvmArgs, propertiesFile) => ({
      ...run(['--name', name], [...jvmArgs, ...classPath, brokerClass, propertiesFile]),
      container: name,
      signal: (_, signal) => {
        execFileSync('docker', [...dockerSignal[signal], name], { stdio: 'ignore' });
      },
    }),
  };
}
