import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { afterAll, beforeAll, describe } from 'vitest';
import { openBilling } from '../../packages/cli/test/rewind/billing.testkit.ts';
import { testRepairs } from '../../packages/cli/test/rewind/repairs.testkit.ts';
import { repositoryRoot } from '../workspaces.ts';
import { run } from './run-program.ts';

/** The service and the command both come from the tarball, which the caller has built. */
export function describeRewind(): void {
  describe('sendonce rewind on three brokers', () => {
    let project: string;
    let kafka: KafkaCluster;
    let postgres: PostgresService;
    beforeAll(async () => {
      project = mkdtempSync(join(tmpdir(), 'sendonce-rewind-'));
      writeFileSync(join(project, 'package.json'), '{}');
      const { version } = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8'));
      await run(
        'npm',
        ['install', '--no-audit', '--prefer-offline', join(repositoryRoot, `tarballs/sendonce-${version}.tgz`), 'pg'],
        project,
      );
      [kafka, postgres] = await Promise.all([startKafka({ brokers: 3 }), startPostgres()]);
    }, 600_000);
    afterAll(async () => {
      await Promise.all([kafka?.stop(), postgres?.close()]);
      rmSync(project, { recursive: true });
    });

    testRepairs(() =>
      openBilling(
        { kafka, postgres },
        {
          sdk: createRequire(join(project, 'service.js'))('sendonce'),
          // `run` rejects unless the exit code is 0.
          async command(args, environment) {
            return {
              code: 0,
              out: await run('bash', ['-c', `npx --no sendonce ${args}`], project, environment),
              err: '',
            };
          },
        },
      ),
    );
  });
}
