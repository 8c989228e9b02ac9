/**
 * A service under a light load, with a Postgres server of its own: a relay reads the whole server's locks, and some of its cost falls on the
 * server's background processes. One process has the instance that holds the relay's lease. Any further instances share a second process,
 * and take all orders, so that each event waits for another instance's poll.
 */
import { startPostgres } from '@sendonce/test-services/databases';
import { within } from '../side-by-side/rotation.ts';
import { TurnTaker } from '../side-by-side/turns.ts';
import { latenciesOf, untilInvoiced } from './invoices.ts';
import type { TurnFigures } from './load.ts';
import { connectObserver } from './meter.ts';
import { type Figures, sum } from './report.ts';
import type { LightTurn } from './run-instances.ts';
import type { Setup } from './setup.ts';

export interface Build extends Pick<Setup, 'name' | 'sdk'> {
  readonly label: string;
}

export interface Surroundings {
  /** Whether the service connects through PgBouncer in transaction mode. */
  readonly isPooled: boolean;
  newTopic(): Promise<string>;
  commandFor(setup: Omit<Setup, 'brokers' | 'partitions'>): string[];
}

export interface LightService {
  readonly label: string;
  readonly instances: number;
  /** Resolves when every order so far has exactly one invoice. The costs are those of all instances together. */
  takeTurn(turn: LightTurn): Promise<TurnFigures>;
}

const settings = {
  // A vacuum or a checkpoint would fall into one service's turn by chance.
  autovacuum: 'off',
  checkpoint_timeout: '1h',
  fsync: 'on',
  track_commit_timestamp: 'on',
  max_connections: '300',
  shared_buffers: '64MB',
};
const overrunMsMax = 120_000;

/** The service's processes and servers end with `running`. */
export async function startLightService(
  { label, name, sdk }: Build,
  instances: number,
  { isPooled, newTopic, commandFor }: Surroundings,
  running: AsyncDisposableStack,
): Promise<LightService> {
  const postgres = running.use(await startPostgres({ settings }));
  const observer = running.adopt(await connectObserver(postgres.url), (client) => client.end());
  const url = isPooled ? await postgres.startPgBouncer() : postgres.url;
  const setup = { name, sdk, url, directUrl: postgres.url, topic: await newTopic(), ownsServer: true };
  const start = async (standbys?: number): Promise<TurnTaker<Figures, LightTurn>> =>
    running.use(await within(overrunMsMax, TurnTaker.start<Figures, LightTurn>(commandFor({ ...setup, standbys }))));
  const active = await start();
  const onStandby = instances > 1 ? await start(instances - 1) : null;
  let ordered = 0;

  async function takeTurn(turn: LightTurn): Promise<TurnFigures> {
    const measuring = onStandby ? [onStandby.measure(turn), active.measure({ ms: turn.ms })] : [active.measure(turn)];
    const processes = await within(turn.ms + overrunMsMax, Promise.all(measuring));
    const before = ordered;
    ordered += sum(processes, 'events');
    await untilInvoiced(observer, ordered);
    return {
      // Each process has measured the whole Postgres server.
      ...processes[0]!,
      roundTrips: sum(processes, 'roundTrips'),
      statements: sum(processes, 'statements'),
      nodeCpuSeconds: sum(processes, 'nodeCpuSeconds'),
      latenciesMs: (await latenciesOf(observer, ordered)).slice(before),
    };
  }
  return { label, instances, takeTurn };
}
