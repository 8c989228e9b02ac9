import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test } from 'vitest';
import { createWorkspace, idle, main, node } from './workspace.testkit.ts';

test('a command gets all of its servers from a running dev, or none', { timeout: 240_000 }, async () => {
  const { dev, start, careless, write } = await createWorkspace();
  const [, mail] = await Promise.all(['shop', 'mail'].map((name) => dev(['--', ...idle], name).ready()));
  const other = await createMemoryCluster({ profile: 'kafka-4' }).listen();
  onTestFinished(() => other.close());
  const { KAFKA_BROKERS, DATABASE_URL, ...clean } = careless;
  const run = (args: string, variables = {}, folder = 'mail') =>
    start([...node, main, ...args.split(' ')], folder, { ...clean, ...variables }).result();
  write('options.mjs', `export default { kafka: { brokers: '${other.brokers[0]}' } };`);

  const [migrated, atRoot, byVariable, byConfig, onlyDatabase] = await Promise.all([
    run('migrate', { PGSSLMODE: 'require' }),
    run('migrate', {}, '.'),
    run('status --json', { KAFKA_BROKERS: other.brokers[0] }),
    run('status --json --config ../options.mjs'),
    run('relay', { DATABASE_URL }),
  ]);
  const name = `${mail!.PGHOST}:${mail!.PGPORT}/${mail!.PGDATABASE}`;
  expect(migrated).toMatchObject({ code: 0, all: expect.stringContaining(`with the database ${name}.`) });
  expect(atRoot).toMatchObject({ code: 2, all: expect.stringContaining('none of its databases') });
  for (const [{ out, all }, naming] of [
    [byVariable, 'KAFKA_BROKERS'],
    [byConfig, 'kafka in --config'],
  ] as const) {
    expect(all).toContain(`Not using the running "sendonce dev", since ${naming} is set.`);
    expect(JSON.parse(out)).toMatchObject({ cluster: { brokers: other.brokers }, outboxes: [] });
  }
  // The relay would move production's events to the development broker.
  expect(onlyDatabase).toMatchObject({
    code: 2,
    all: expect.stringMatching(/since DATABASE_URL is set.*KAFKA_BROKERS/s),
  });

  const { out } = await run('status --json', { KAFKA_SSL: 'true' });
  expect(JSON.parse(out)).toMatchObject({
    cluster: { brokers: [mail!.KAFKA_BROKERS] },
    outboxes: [{ database: name }],
    unknown: [],
  });
});
