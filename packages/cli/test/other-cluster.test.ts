import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createClient } from '@sendonce/client';
import { createMemoryCluster, type ListenOptions } from '@sendonce/transport-memory';
import { expect, onTestFinished, test, vi } from 'vitest';
import { logger, sendonce } from './command.testkit.ts';

async function start(options: ListenOptions = {}) {
  const cluster = createMemoryCluster({ brokers: 1, topics: { orders: {}, dlq: {} } });
  const address = await cluster.listen(options);
  onTestFinished(() => address.close());
  return { cluster, brokers: address.brokers.join() };
}

function fileOf(content: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-other-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'staging'), content);
  return join(folder, 'staging');
}

const users = { ops: 'secret' };
const login = { KAFKA_SASL_MECHANISM: 'scram-sha-512', KAFKA_SASL_USERNAME: 'ops', KAFKA_SASL_PASSWORD: 'secret' };
const withheld = 'The login of the KAFKA_* variables is not used, since KAFKA_BROKERS names other brokers.';

test('a command acts on the cluster of --properties-file, and not on that of the shell', async () => {
  const [production, staging] = [await start({ users }), await start()];
  const file = fileOf(`bootstrap.servers=${staging.brokers}`);
  const shell = { KAFKA_BROKERS: production.brokers, ...login };
  expect(await sendonce(['send', 'orders', '{}', '--properties-file', file], shell)).toMatchObject({ code: 0 });
  expect([production, staging].map(({ cluster }) => cluster.records('orders').length)).toEqual([0, 1]);
});

test.for([
  ['tail orders', 3],
  ['doctor', 1],
  ['dead-letters list dlq', 1],
] as const)(
  '%s does not log in to other brokers with the shell’s password, and says so if they refuse',
  async ([command, exitCode]) => {
    const [production, partner] = [await start({ users }), await start({ users })];
    const shell = { KAFKA_BROKERS: production.brokers, ...login };
    const { code, out, err } = await sendonce(`${command} --brokers ${partner.brokers} --timeout 3`, shell);
    expect({ code, text: (out + err).replace(/\s+/g, ' ') }).toEqual({
      code: exitCode,
      text: expect.stringContaining(withheld),
    });
  },
);

test('a second client does not log in to a partner with the first one’s password', async () => {
  const [main, partner, open] = [await start({ users }), await start({ users }), await start()];
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const [name, value] of Object.entries({ KAFKA_BROKERS: main.brokers, ...login })) vi.stubEnv(name, value);
  const connect = async (brokers: string | (() => string)): Promise<void> =>
    (await createClient({ kafka: { brokers }, waitForBrokersMs: 0, logger })).close();
  await connect(main.brokers);
  await connect(() => main.brokers);
  await connect(open.brokers);
  await expect(connect(partner.brokers)).rejects.toThrow(withheld);
  await expect(connect(() => partner.brokers)).rejects.toThrow('none of the brokers that KAFKA_BROKERS names');
});

test('other brokers are not reached in plaintext if the shell asks for TLS, and the error says why', async () => {
  const plain = await start();
  const shell = { KAFKA_BROKERS: 'production.invalid', KAFKA_SSL: 'true' };
  const { err } = await sendonce(`send orders {} --brokers ${plain.brokers} --timeout 3`, shell);
  expect(err).toContain('TLS follows the KAFKA_* variables, although KAFKA_BROKERS names other brokers.');
  expect(plain.cluster.records('orders')).toEqual([]);
});

test('--env-file is refused if the shell names another cluster, by a command that uses Kafka', async () => {
  const [production, staging] = [await start(), await start()];
  const file = fileOf(`KAFKA_BROKERS=${staging.brokers}`);
  const run = (command: string, KAFKA_BROKERS: string) => sendonce(`--env-file ${file} ${command}`, { KAFKA_BROKERS });
  for (const command of ['send orders {}', 'dead-letters list dlq']) {
    const refused = await run(command, production.brokers);
    expect(refused).toMatchObject({ code: 2, err: expect.stringContaining('Unset KAFKA_BROKERS') });
  }
  expect(await run('migrate --sql', production.brokers)).toMatchObject({ code: 0 });
  expect(await run('send orders {}', ` ${staging.brokers},`)).toMatchObject({ code: 0 });
  expect([production, staging].map(({ cluster }) => cluster.records('orders').length)).toEqual([0, 1]);
});

test('the login of --env-file wins for its brokers over one of the shell that names none', async () => {
  const staging = await start({ users });
  const lines = Object.entries({ KAFKA_BROKERS: staging.brokers, ...login }).map((each) => each.join('='));
  const result = await sendonce(`--env-file ${fileOf(lines.join('\n'))} send orders {}`, {
    KAFKA_SASL_PASSWORD: 'prod',
  });
  expect(result).toMatchObject({ code: 0 });
});
