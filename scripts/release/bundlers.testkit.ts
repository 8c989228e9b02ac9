import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pickPorts, startKafka } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import { Client } from 'pg';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { bundlerProject } from './bundler-project.ts';
import { run } from './run-program.ts';
import { patiently, startServer } from './server.testkit.ts';

const tools = ['esbuild@0.28.2', 'webpack@5.114.6', 'next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1'];
const allRead = 'read gzip,snappy,lz4,zstd';

/** The part of the release rehearsal that installs the tarball of `sendonce` below `folder`, and bundles it with no settings. */
export function describeBundlers(folder: string, tarball: () => string): void {
  const project = join(folder, 'project');
  const next = join(project, 'node_modules/next/dist/bin/next');

  /** Runs a bundle in the project, and a copy of it where no package can be found. */
  async function expectEveryCodec(output: string, file: string): Promise<void> {
    expect(await run(process.execPath, [join(output, file)], project)).toBe(`${allRead}; native: snappy,lz4,crc32\n`);
    const alone = join(folder, output);
    cpSync(join(project, output), alone, { recursive: true });
    // webpack records where a module was, so on this machine its bundle still finds the checksum's package.
    const native = output === 'dist' ? 'crc32' : 'none';
    expect(await run(process.execPath, [file], alone)).toBe(`${allRead}; native: ${native}\n`);
  }

  describe('bundlers', () => {
    beforeAll(async () => {
      for (const [file, text] of Object.entries(bundlerProject)) {
        mkdirSync(dirname(join(project, file)), { recursive: true });
        writeFileSync(join(project, file), text);
      }
      await run(
        'npm',
        ['install', '--no-audit', '--no-fund', tarball(), 'pg', 'zod', '@opentelemetry/api', ...tools],
        project,
      );
    }, 600_000);

    it.each([
      ['esm', 'main.mjs'],
      ['cjs', 'main.cjs'],
    ])(
      'esbuild, %s',
      async (format, file) => {
        const options = ['--bundle', '--platform=node', `--format=${format}`, `--outfile=${format}/${file}`];
        const output = await run(join(project, 'node_modules/.bin/esbuild'), ['main.mjs', ...options], project);
        expect(output).not.toMatch(/warning/i);
        await expectEveryCodec(format, file);
      },
      120_000,
    );

    it('webpack', async () => {
      expect(await run(process.execPath, ['webpack.cjs'], project)).not.toMatch(/warning|error/i);
      await expectEveryCodec('dist', 'main.js');
    }, 300_000);

    it('ES modules, CommonJS and a minified bundle join each other’s transactions', async () => {
      const options = ['--bundle', '--minify', '--platform=node', '--outfile=minified.cjs'];
      await run(join(project, 'node_modules/.bin/esbuild'), ['sendonce', ...options], project);
      const postgres = await startPostgres({ own: true });
      onTestFinished(() => postgres.close());
      expect(await run(process.execPath, ['copies.mjs'], project, { DATABASE_URL: postgres.url })).toContain(
        '9 pairs have joined',
      );
    }, 120_000);

    it.each(['--turbopack', '--webpack'])(
      'a Next.js app publishes, consumes and rolls back, %s',
      async (bundler) => {
        expect(await run(process.execPath, [next, 'build', bundler], project)).not.toMatch(/warning/i);
        const kafka = await startKafka();
        onTestFinished(() => kafka.stop());
        const postgres = await startPostgres({ own: true });
        onTestFinished(() => postgres.close());
        for (const topic of ['orders', 'parcels', 'parcels.dlq']) await kafka.createTopic({ topic });
        const db = new Client(postgres.url);
        await db.connect();
        onTestFinished(() => db.end());
        await db.query('CREATE TABLE notes (note text)');
        const [port] = await pickPorts(1);
        const env = { KAFKA_BROKERS: kafka.bootstrap.join(), DATABASE_URL: postgres.url };
        const start = [next, 'start', '--hostname', '127.0.0.1', '--port', `${port}`];
        const url = `http://127.0.0.1:${port}`;
        await startServer(start, project, url, env);

        const order = '{"id":"order-1"}';
        expect((await fetch(`${url}/orders`, { method: 'POST', body: order })).status).toBe(202);
        const published = async () => (await kafka.readAll('orders')).map(({ value }) => String(value));
        await vi.waitFor(async () => expect(await published()).toEqual([order]), patiently);
        expect(await (await fetch(`${url}/codecs`, { method: 'POST' })).text()).toContain(allRead);

        expect(await (await fetch(`${url}/locker`)).text()).toContain('<p>rolled back</p>');
        const response = await fetch(`${url}/parcels`, { method: 'POST' });
        expect(await response.json()).toEqual({ outcome: 'rolled back', hasCopies: true });
        expect((await db.query('TABLE notes ORDER BY 1')).rows.map(({ note }) => note)).toEqual([
          'instrumentation handled page in attempt 2',
          'page audited',
          'page dropped',
          'route audited',
          'route dropped',
          'route handled page in attempt 2',
        ]);
        expect(await kafka.readAll('parcels')).toHaveLength(2);
        expect(await kafka.readAll('parcels.dlq')).toHaveLength(2);
      },
      600_000,
    );
  });
}
