import { spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fetchOnce, run } from '../downloads.ts';
import { startGuardian } from '../guardian.ts';
import { pickPorts } from '../ports.ts';
import { defaultKafkaVersion, type KafkaVersion } from './jars.ts';
import { waitUntilReady } from './readiness.ts';

const readyTimeoutMs = 90_000;
const archiveName = 'kafka.jsa';
const checkpointName = join('__cluster_metadata-0', '00000000000000000000-0000000000.checkpoint');

const properties = (folder: string, port: number, controllerPort: number) => `node.id=1
process.roles=broker,controller
controller.quorum.voters=1@127.0.0.1:${controllerPort}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}
log.dirs=${join(folder, 'data')}
`;

/** What an earlier broker left that lets later ones start faster. */
export interface ClassArchive {
  /** Let a JVM take Kafka's classes from an archive (class data sharing), which nearly halves the CPU time of a start. */
  readonly jvmArgs: readonly string[];
  /** The snapshot of initial metadata that `StorageTool format` writes for a cluster without SCRAM users, and its name in a log directory. */
  readonly bootstrapCheckpoint: { readonly file: string; readonly name: string };
}

/** The first call makes the archive. A JVM writes it when it ends, so a broker is started for that, and ended in order. */
export async function classArchive(version: KafkaVersion, classPath: string): Promise<ClassArchive | null> {
  // Brokers of older versions are started too rarely to win it back.
  if (version !== defaultKafkaVersion) return null;
  const folder = await fetchOnce(join('kafka', `${version}-classes`), async (unfinished) => {
    const [port, controllerPort] = await pickPorts(2);
    const file = join(unfinished, 'server.properties');
    writeFileSync(file, properties(unfinished, port!, controllerPort!));
    const format = ['format', '-t', 'AAAAAAAAAAAAAAAAAAAAAA', '-c', file];
    await run('java', ['-cp', classPath, 'kafka.tools.StorageTool', ...format], unfinished);
    const guardianFolder = join(unfinished, 'guardian');
    mkdirSync(guardianFolder);
    const guardian = startGuardian(guardianFolder);
    const jvmArgs = ['-XX:TieredStopAtLevel=1', `-XX:ArchiveClassesAtExit=${join(unfinished, archiveName)}`];
    const broker = spawn('java', [...jvmArgs, '-cp', classPath, 'kafka.Kafka', file], { stdio: 'ignore' });
    if (broker.pid !== undefined) guardian.watch('broker', broker.pid);
    const ended = new Promise((resolve) => broker.once('close', resolve));
    try {
      await waitUntilReady(port!, 1, readyTimeoutMs, () => {
        if (broker.exitCode !== null) throw new Error('The broker that collects Kafka’s classes ended.');
      });
    } finally {
      broker.kill('SIGTERM');
      await ended;
      guardian.forget('broker');
      await guardian.release();
    }
  });
  // One that another Java made is not used, and nothing is said about it where tests read what a tool prints.
  const jvmArgs = [`-XX:SharedArchiveFile=${join(folder, archiveName)}`, '-Xlog:cds*=off'];
  return { jvmArgs, bootstrapCheckpoint: { file: join(folder, 'data', checkpointName), name: checkpointName } };
}
