/** The broker, the page and Postgres of one workspace, as the keeper runs them. */
import { resolve } from 'node:path';
import { devLoginOf, devTuning } from '@sendonce/foundation';
import { onPort } from '@sendonce/testing/internal';
import { loadDevBroker } from '@sendonce/transport-memory/program';
import { ChangesByCommand } from '../commands/ui-changes.ts';
import { missingDriver } from '../databases/drivers.ts';
import type { InspectedDatabase } from '../databases/inspected-database.ts';
import { loginVariablesOf } from '../dev/login.ts';
import type { Addresses, Joined, Notice } from '../dev/messages.ts';
import type { Session } from '../model/session.ts';
import { openSources } from '../reports/sources.ts';
import { openDatabases } from '../reports/stores.ts';
import { routesOf } from '../ui/routes.ts';
import { servePage } from '../ui/server.ts';
import { Definitions } from './definitions.ts';
import { type DevPostgres, startPostgres } from './postgres.ts';
import { devRoutesOf } from './routes.ts';
import { journalFile, openAddresses, openData } from './state.ts';

export interface Servers {
  addresses(): Addresses;
  /** Starts Postgres with these programs, unless it runs already or they are `null`. */
  join(programs: string | null): Promise<Joined>;
  hear(notice: Notice): Promise<void>;
}

/**
 * Starts the servers, passes them to `use`, and stops them when that has settled.
 * @param stop Aborts when the keeper ends. It is aborted here, with the reason, if a server ends by itself.
 */
export async function withServers(stop: AbortController, use: (servers: Servers) => Promise<void>): Promise<void> {
  const [saved, data] = [openAddresses(), openData()];
  const { startDevBroker } = await loadDevBroker();
  const { username, password } = devLoginOf(saved.value.kafkaPassword);
  const [broker, kafkaPort] = await onPort(saved.value.kafka, (port) =>
    startDevBroker({ file: resolve(journalFile), port, users: { [username]: password } }),
  );
  await using _broker = broker;
  const { brokers, clusterId } = broker;
  void broker.failure.then((error) => stop.abort(error));

  let postgres: Promise<DevPostgres> | undefined;
  await using _postgres = {
    [Symbol.asyncDispose]: async () => (await postgres?.catch(() => null))?.[Symbol.asyncDispose](),
  };

  const urls: string[] = [];
  const definitions = new Definitions();
  const { defined, typePlaces } = definitions;
  const environment: Record<string, string> = { KAFKA_BROKERS: brokers, ...loginVariablesOf({ password }) };
  const session: Session = {
    environment,
    devKeyPrefix: devTuning({ clusterId }).keyPrefix,
    config: { typePlaces },
    timeoutMs: 30_000,
    onProgress() {},
  };
  await using sources = await openSources({ postgres: [] }, session);
  await using changes = new ChangesByCommand(sources, { postgres: urls }, stop.signal);
  const routes = new Map([...routesOf(sources, changes), ...devRoutesOf(sources, definitions)]);
  const [page, pagePort] = await onPort(saved.value.page, (port) => servePage(routes, port, saved.value.token));
  await using _page = page;
  saved.update({ kafka: kafkaPort, page: pagePort });

  /** The page's changes find a database's URL by its index, so these are opened in order. */
  let shown: Promise<unknown> = Promise.resolve();
  const show = (added: readonly string[]): Promise<unknown> => {
    const fresh = added.filter((url) => !urls.includes(url));
    urls.push(...fresh);
    shown = shown
      .then(() => openDatabases({ postgres: fresh }, session))
      // The service that has started the keeper may have no `pg`.
      .then((opened) => (sources.databases as InspectedDatabase[]).push(...opened), missingDriver);
    return shown;
  };
  /** A group's outcomes are in its service's database, also while that service is stopped. */
  const showOwn = ({ url }: DevPostgres): Promise<unknown> =>
    show(data.value.databases.map((name) => new URL(name, url).href));

  const runPostgres = async (programs: string): Promise<DevPostgres> => {
    try {
      const server = await startPostgres(programs, data, saved, stop.signal);
      void server.ended.then((log) => stop.abort(new Error(`Postgres has ended: ${log}.`)));
      await showOwn(server);
      return server;
    } catch (error) {
      postgres = undefined;
      throw error;
    }
  };

  const addresses = (): Addresses => ({
    brokers,
    clusterId,
    password,
    page: page.url,
    databases: urls,
    defined,
    configs: definitions.configs,
  });
  await use({
    addresses,
    async join(programs) {
      if (programs !== null) postgres ??= runPostgres(programs);
      const server = programs === null ? null : await postgres;
      return { ...addresses(), postgres: server?.url ?? null, adopted: data.value.adopted };
    },
    async hear({ databases, adopted, redis, ...more }) {
      if (redis !== undefined) environment.REDIS_URL = redis;
      definitions.hear(more);
      if (adopted !== undefined) {
        data.update({ adopted: [...new Set([...data.value.adopted, adopted.identity])] });
        await show([adopted.url]);
      }
      if (databases !== undefined) {
        data.update({ databases: [...new Set([...data.value.databases, ...databases])] });
        await showOwn(await postgres!);
      }
    },
  });
}
