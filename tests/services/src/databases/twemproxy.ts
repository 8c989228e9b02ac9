import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startGuardian } from '../guardian.ts';
import { pickPorts } from '../ports.ts';
import { programs, provideProgram } from '../programs.ts';
import { newServiceFolder } from './account.ts';
import { redisIsReady } from './readiness.ts';
import { redisNode } from './redis.ts';
import { ServiceProcess } from './service-process.ts';

/** Starts twemproxy in front of two Redis shards of its own. `more` adds settings to its pool. */
export async function startTwemproxy(
  more: Readonly<Record<string, string>> = {},
): Promise<{ readonly url: string; close(): Promise<void> }> {
  const program = provideProgram(programs.twemproxy);
  const folder = newServiceFolder('twemproxy');
  const guardian = startGuardian(folder);
  const [port, statsPort, ...shardPorts] = (await pickPorts(4)) as [number, number, ...number[]];
  const settings = { listen: `127.0.0.1:${port}`, redis: 'true', ...more };
  const lines = [
    'pool:',
    ...Object.entries(settings).map(([name, value]) => `  ${name}: "${value}"`),
    '  servers:',
    ...shardPorts.map((shardPort, index) => `    - 127.0.0.1:${shardPort}:1 shard-${index}`),
  ];
  const config = join(folder, 'pool.yml');
  writeFileSync(config, `${lines.join('\n')}\n`);
  const args = ['-c', config, '-a', '127.0.0.1', '-s', String(statsPort)];
  const processes = [
    ...shardPorts.map((shardPort, index) => redisNode(folder, `shard-${index}`, shardPort, guardian, {})),
    new ServiceProcess({ name: 'twemproxy', program, args, folder, guardian, isReady: () => redisIsReady(port) }),
  ];
  await Promise.all(processes.map((one) => one.start()));
  return {
    url: `redis://127.0.0.1:${port}`,
    close: () => Promise.all(processes.map((one) => one.end('SIGKILL'))).then(() => guardian.release()),
  };
}
