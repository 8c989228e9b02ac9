import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { KafkaPrograms } from './programs.ts';

const scramMechanisms = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const;

/** 22 characters, the first not a dash: Kafka's tool would take that for an option. */
export function newKafkaUuid(): string {
  const id = randomBytes(16).toString('base64url');
  return id.startsWith('-') ? newKafkaUuid() : id;
}

export interface BrokerStorage {
  readonly clusterId: string;
  readonly brokerId: number;
  readonly logDir: string;
  readonly propertiesFile: string;
}

/** Writes a KRaft broker's first files (`kafka.tools.StorageTool format`), users of SCRAM included. */
export async function formatStorage(
  programs: KafkaPrograms,
  { clusterId, brokerId, logDir, propertiesFile }: BrokerStorage,
  jvmArgs: readonly string[],
  users: Readonly<Record<string, string>> = {},
): Promise<void> {
  const scram = Object.entries(users).flatMap(([name, password]) =>
    scramMechanisms.flatMap((mechanism) => ['--add-scram', `${mechanism}=[name=${name},password=${password}]`]),
  );
  if (programs.bootstrapCheckpoint !== undefined && scram.length === 0) {
    // The same two files as the tool writes, without the second of CPU that its JVM takes.
    cpSync(programs.bootstrapCheckpoint.file, join(logDir, programs.bootstrapCheckpoint.name));
    const meta = `version=1\ncluster.id=${clusterId}\nnode.id=${brokerId}\ndirectory.id=${newKafkaUuid()}\n`;
    writeFileSync(join(logDir, 'meta.properties'), meta);
    return;
  }
  const args = ['format', '-t', clusterId, '-c', propertiesFile, ...scram];
  const command = programs.tool(jvmArgs, 'kafka.tools.StorageTool', args);
  await promisify(execFile)(command.program, [...command.args]);
}
