import { mkdirSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { startGuardian } from '../guardian.ts';
import { pickPorts } from '../ports.ts';
import { programs, provideProgram } from '../programs.ts';
import { newServiceFolder } from './account.ts';
import { mariadbIsReady } from './readiness.ts';
import { ServiceProcess } from './service-process.ts';

export interface MariadbService extends AsyncDisposable {
  readonly url: string;
}

/** Starts a MariaDB on loopback with one database, in which it runs `schema`. It has no system tables, and so no users. */
export async function startMariadb(schema: string): Promise<MariadbService> {
  const program = provideProgram(programs.mariadb);
  const folder = newServiceFolder('mariadb');
  const guardian = startGuardian(folder);
  const [port] = (await pickPorts(1)) as [number];
  const [data, setup] = [join(folder, 'data'), join(folder, 'setup.sql')];
  mkdirSync(data);
  writeFileSync(setup, `CREATE DATABASE test;\nUSE test;\n${schema}\n`);
  const args = [
    ...['--no-defaults', '--skip-grant-tables', `--user=${userInfo().username}`, `--datadir=${data}`],
    ...['--bind-address=127.0.0.1', `--port=${port}`, '--socket=', `--init-file=${setup}`],
  ];
  const isReady = (): Promise<boolean> => mariadbIsReady(port);
  const server = new ServiceProcess({ name: 'mariadb', program, args, folder, guardian, isReady });
  await server.start();
  return {
    url: `mysql://root@127.0.0.1:${port}/test`,
    async [Symbol.asyncDispose]() {
      await server.end('SIGKILL');
      await guardian.release();
    },
  };
}
