import { expect, test } from 'vitest';
import { createWorkspace, isOpen, node, untilEnded } from './workspace.testkit.ts';

test('a developer runs two services, sends and lists events, and kills and restarts them, while the shell and .env name production', async () => {
  const workspace = await createWorkspace();
  const { sendonce, service, production } = workspace;

  let shop = service('shop', 'first');
  const first = await shop.ready();
  await shop.prints('handled placed one');
  const page = /http:\/\/\S+/.exec(shop.all)![0];
  expect((await fetch(page)).status).toBe(200);

  const [plain, invalid, ...sent] = await Promise.all([
    sendonce(['tail', 'orders']),
    sendonce(['send', 'orders', '{"type":"placed","id":7}']),
    sendonce(['send', 'orders', '{"id":"two","card":"c"}', '--type', 'placed', '--config', '../events.mjs']),
    sendonce(
      ['send', 'orders', '--header', 'a=1', '--header', 'b=second-header'],
      '{\n"type": "placed",\n"id": "three",\n"card": "c"\n}\n',
    ),
    sendonce(['outbox', 'run-now', 'remind-one']),
  ]);
  expect(plain.out).toMatch(/placed +one +shop: handled/);
  expect(plain.out).not.toContain('secret-card');
  expect(invalid).toMatchObject({ code: 2, all: expect.stringContaining('invalid') });
  // The process that loads the definition gets every flag.
  expect((await sendonce(['send', 'orders', '--tombstone', '--key', 'one'])).all).toContain('Set tombstones');
  expect((await sendonce(['find', 'second-header', '--topic', 'orders'])).out).toContain('three');
  expect(sent).toMatchObject([{ code: 0 }, { code: 0 }, { code: 0 }]);
  for (const event of ['placed two', 'placed three', 'due one']) await shop.prints(`handled ${event}`);

  type Listed = {
    type: string;
    key: string;
    value: string;
    position: Record<string, number>;
    groups: { state: string }[];
  };
  const copiesOfFirst = async (): Promise<Listed[]> => {
    const { events } = JSON.parse((await sendonce(['tail', 'orders', '--json', '--values'])).out);
    return events.filter(({ type, key }: Listed) => type === 'placed' && key === 'one');
  };
  const { position, value } = (await copiesOfFirst())[0]!;
  expect(value).toContain('secret-card');
  for (const flag of ['--duplicate', '--again'])
    await sendonce(['send', 'orders', flag, `${position.partition}:${position.offset}`]);
  await shop.prints('handled placed one', 2);
  expect((await copiesOfFirst()).map(({ groups }) => groups[0]!.state)).toEqual(['handled', 'duplicate', 'handled']);

  // The service closes while its servers still run, and they have stopped by the time that the prompt returns.
  expect(await shop.stop()).toMatchObject({ code: 0, out: expect.stringContaining('closed cleanly') });
  expect([await isOpen(first.KAFKA_BROKERS!), await isOpen(first.PGPORT!)]).toEqual([false, false]);

  // Two that start at once share the servers. Their packages have the same name, but not the same database.
  shop = service('shop');
  const mail = service('mail');
  const [second, other] = await Promise.all([shop.ready(), mail.ready()]);
  expect([second.PGDATABASE, other.KAFKA_BROKERS]).toEqual([first.PGDATABASE, second.KAFKA_BROKERS]);
  expect(other.PGDATABASE).not.toBe(first.PGDATABASE);
  await mail.prints('handled ', 5);
  expect((await fetch(/http:\/\/\S+/.exec(shop.all)![0])).url).toContain(new URL(page).pathname);

  process.kill(second.pid, 'SIGKILL');
  expect(await shop.result()).toMatchObject({ code: 137, all: expect.stringContaining('keep running for 1 more') });
  expect(shop.count('handled ')).toBe(0);
  await sendonce(['send', 'orders', '{"type":"placed","id":"four","card":"c"}']);
  await mail.prints('handled placed four');
  shop = service('shop');
  const third = await shop.ready();
  await shop.prints('handled placed four');
  expect(shop.count('handled ')).toBe(1);

  // This is what dotenv's `override` does.
  const overriding = workspace.dev([
    '--',
    'env',
    `KAFKA_BROKERS=${production.address}`,
    ...node,
    '../service.mjs',
    'shop',
  ]);
  expect(await overriding.result()).toMatchObject({ code: 1, all: expect.stringMatching(/Error: .*sendonce dev/) });

  // One terminal is killed with its command, and the other without.
  const { pids } = workspace.servers();
  process.kill(-mail.child.pid!, 'SIGKILL');
  shop.child.kill('SIGKILL');
  await untilEnded([...pids, other.pid, third.pid]);
}, 300_000);
