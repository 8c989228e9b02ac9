/** Accepts that the tables were moved or copied, or that the service has moved to another Kafka cluster. */
import { storeIdOfCommit } from '@sendonce/consumer/operations';
import { adoptStore, storeHomeOf } from '@sendonce/consumer-dedup/internal';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { ConfigError, SendonceError } from '@sendonce/foundation';
import { createOutbox } from '@sendonce/outbox';
import { clusterFrom, homeTableOf } from '@sendonce/outbox/internal';
import { adoptedCommits, differencesOf, type Found, type FoundGroup, foreignCommits } from '../adopt/differences.ts';
import { connectionOf } from '../command-line/connection.ts';
import { databaseOf, hasTable } from '../databases/inspected-database.ts';
import { howToSetPostgres, openPostgres, type PostgresFlags } from '../databases/postgres.ts';
import { Cluster } from '../kafka/cluster.ts';
import { readGroup } from '../kafka/groups.ts';
import { commitOffsets, commitsOf } from '../kafka/offsets.ts';
import { advised, exitCodes, type Report, type Session } from '../model/session.ts';

export interface AdoptFlags extends PostgresFlags {
  readonly moved?: boolean;
  readonly copy?: boolean;
  readonly group?: readonly string[];
  readonly topic?: readonly string[];
  readonly force?: boolean;
}

const refusal = (reason: string, remedy: string): SendonceError =>
  new SendonceError(`${reason}, so nothing was changed. ${remedy}`, { code: 'ADOPT' });

export async function adopt(flags: AdoptFlags, session: Session): Promise<Report> {
  await using pool = await openPostgres(flags, session);
  if (pool === null) throw new ConfigError(howToSetPostgres, ['postgres']);
  const database = databaseOf(pool, flags);
  const connection = await connectionOf(session, 'sendonce-adopt');
  await using cluster = new Cluster(connection.createTransport(), session);
  await cluster.connect();
  session.onProgress('Waiting for Postgres');
  const tables = await database.tables();
  const outbox = homeTableOf(createOutbox({ pool, table: tables.outbox }));
  const store = postgresStore({ pool, table: tables.keys });
  const [hasOutbox, hasKeys] = [await hasTable(pool, tables.outbox), await hasTable(pool, `${tables.keys}_state`)];
  const keys = hasKeys ? await storeHomeOf(store) : null;
  const needsKeys = hasKeys || !hasOutbox || flags.group !== undefined;
  if ((needsKeys && keys === null) || (hasOutbox && !(await hasTable(pool, outbox.name))))
    throw refusal(
      `The tables in ${database.name} are missing, outdated or forbidden`,
      'Check --postgres and --schema, or run "sendonce migrate".',
    );
  const found: Found = {
    cluster: clusterFrom(await cluster.transport.metadata([])),
    outbox: hasOutbox ? await outbox.read() : null,
    keys,
    groups: await Promise.all((flags.group ?? []).map((id) => findGroup(cluster, id, flags.topic))),
  };
  const differences = differencesOf(found);
  const report = (state: string, outcome: string): Report => ({
    json: { state, database: database.name, cluster: found.cluster.id, differences },
    lines: [...differences.map(({ text }) => text), advised(session, outcome)],
    exitCode: exitCodes.done,
  });
  if (differences.length === 0 && !(flags.copy && flags.force)) {
    if (flags.copy)
      throw refusal(
        `Nothing shows that ${database.name} is a copy`,
        "Check --postgres. For a physical snapshot that uses the original's Kafka cluster, add --force.",
      );
    return report('unchanged', `Nothing differs${flags.group ? '' : '. To check a group too, name it in --group'}.`);
  }
  if (!flags.moved && !flags.copy)
    return report(
      'preview',
      "Nothing was changed. If these servers replace the former ones, add --moved. If the database is for another environment, add --copy, which deletes the original's unsent and kept events from it.",
    );

  for (const group of found.groups) checkGroup(group, keys!.id, flags);
  session.onProgress('Checking that no relay runs, which can take as long as its leaseMs');
  const isAborted = (): boolean => session.interrupt?.aborted === true;
  const isRelayed = hasOutbox && (await outbox.isLeaseRenewed({ isAborted }));
  session.interrupt?.throwIfAborted();
  if (isRelayed)
    throw refusal(`A relay is running on ${database.name}`, 'Check --postgres, or stop the service and its relays.');
  // The keys come first, since a copy without events would pass the outbox's check with the original's store ID.
  if (keys !== null) await adoptStore(store, keys, flags.copy === true);
  const home = hasOutbox ? (found.outbox ?? (await outbox.create(found.cluster))) : null;
  if (home !== null && !(await outbox.adopt(home, found.cluster, flags.copy === true)))
    throw new SendonceError(
      `Another process has started on ${database.name} meanwhile, so its outbox was left alone. Run "sendonce adopt" to see what still differs.`,
      { code: 'ADOPT' },
    );
  for (const group of found.groups) {
    const commits = adoptedCommits(group, keys!.id);
    if (commits.length > 0) await commitOffsets(cluster, group.id, commits);
  }
  return flags.copy
    ? report('copied', `${database.name} is now separate from the original, without its unsent and kept events.`)
    : report('moved', `The service may now start on ${database.name} and this cluster.`);
}

async function findGroup(cluster: Cluster, id: string, topics: readonly string[] | undefined): Promise<FoundGroup> {
  const group = await readGroup(cluster, id);
  const commits = (await commitsOf(cluster, id)).commits.filter(({ topic }) => topics?.includes(topic) ?? true);
  if (group === null || commits.length === 0)
    throw refusal(
      `Group "${id}" has no committed offsets${topics ? ' for these topics' : ''} that this user may see`,
      '"sendonce status" lists the groups.',
    );
  return { id, members: group.members, commits };
}

function checkGroup(group: FoundGroup, storeId: string, { topic }: AdoptFlags): void {
  if (group.members)
    throw refusal(
      `Group "${group.id}" has members`,
      'If they are another service, give this one its own groupId. Otherwise stop them. A killed member counts until its session ends.',
    );
  const stores = new Set(foreignCommits(group, storeId).map(({ metadata }) => storeIdOfCommit(metadata)));
  if (stores.size > 1 && topic === undefined)
    throw refusal(`Several databases share the group "${group.id}"`, "Name this service's topics in --topic.");
}
