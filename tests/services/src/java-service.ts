import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newServiceFolder } from './databases/account.ts';
import { ServiceProcess } from './databases/service-process.ts';
import { startGuardian } from './guardian.ts';
import { quickJvmArgs } from './jvm.ts';
import { mavenJars } from './kafka/jars.ts';
import { programs, providePrograms } from './programs.ts';

export interface JavaServiceOptions {
  /** The jars are cached under this name, so it must change with `artifacts`, as in `mirror-maker-4.1.1`. */
  readonly name: string;
  /** Each is `group:artifact:version` in Maven Central. Include a logging back end, or a failure says nothing. */
  readonly artifacts: readonly string[];
  readonly mainClass: string;
  readonly args: readonly string[];
  /** Properties files to write into the program's working directory, by file name. */
  readonly properties: Readonly<Record<string, Readonly<Record<string, string | number | boolean>>>>;
  /** Polled for up to a minute. By default, the program counts as ready at once. */
  readonly isReady?: () => Promise<boolean>;
}

export interface JavaService extends AsyncDisposable {
  /** The file that receives the program's stdout and stderr. */
  readonly outputFile: string;
  /** Kills the program and removes its working directory. */
  close(): Promise<void>;
}

/** Fetches a Java program from Maven Central and starts it. It ends with this process at the latest. */
export async function startJavaService(options: JavaServiceOptions): Promise<JavaService> {
  const { name, artifacts, mainClass, properties, isReady = async () => true } = options;
  providePrograms([programs.java, programs.maven]);
  const classPath = join(await mavenJars(name, artifacts), '*');
  const folder = newServiceFolder(name);
  const guardian = startGuardian(folder);
  for (const [file, settings] of Object.entries(properties)) {
    const lines = Object.entries(settings).map(([key, value]) => `${key}=${value}\n`);
    writeFileSync(join(folder, file), lines.join(''));
  }
  const args = ['-Xmx512m', ...quickJvmArgs, '-cp', classPath, mainClass, ...options.args];
  const service = new ServiceProcess({ name, program: 'java', args, folder, guardian, isReady });
  let closing: Promise<void> | undefined;
  const close = (): Promise<void> => (closing ??= service.end('SIGKILL').then(() => guardian.release()));
  await service.start().catch(async (error: unknown) => {
    await close();
    throw error;
  });
  return { outputFile: join(folder, `${name}.out`), close, [Symbol.asyncDispose]: close };
}
