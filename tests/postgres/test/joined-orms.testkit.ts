/** The service code of `itJoins`, in the ORMs that are tested in more than one version. */
import { and, eq } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import { Kysely, PostgresDialect } from 'kysely';
import { DataSource, EntitySchema } from 'typeorm';
import { onTestFinished } from 'vitest';

const legs = pgTable('legs', { run: text(), leg: text() });
export const openDrizzle = ({ pool }, wrap) => usingDrizzle(wrap(drizzle({ client: pool })));
export const openDrizzleOnJoinedPool = ({ pool }, wrap) => usingDrizzle(drizzle({ client: wrap(pool) }));

export function usingDrizzle(db) {
  return {
    db,
    add: (run, leg, on = db) => on.insert(legs).values({ run, leg }),
    has: (run, leg) => db.$count(legs, and(eq(legs.run, run), eq(legs.leg, leg))),
    transaction: (work) => db.transaction(work),
  };
}

export const newKysely = (pool, hooks = {}) => new Kysely({ dialect: new PostgresDialect({ pool, ...hooks }) });
export const openKysely = ({ pool }, wrap) => usingKysely(wrap(newKysely(wrap(pool))));
export const openKyselyOnJoinedPool = ({ pool }, wrap) => usingKysely(newKysely(wrap(pool)));

export function usingKysely(db) {
  return {
    db,
    add: (run, leg, on = db) => on.insertInto('legs').values({ run, leg }).execute(),
    has: (run, leg) =>
      db
        .selectFrom('legs')
        .selectAll()
        .where((is) => is.and({ run, leg }))
        .executeTakeFirst(),
    transaction: (work) => db.transaction().execute(work),
  };
}

const key = { type: 'text', primary: true };
export const typeormLeg = new EntitySchema({ name: 'legs', columns: { run: key, leg: key } });

export async function openTypeorm({ url }, wrap) {
  const source = await new DataSource({ type: 'postgres', url, entities: [typeormLeg] }).initialize();
  onTestFinished(() => source.isInitialized && source.destroy());
  const injected = source.getRepository(typeormLeg);
  return {
    db: source,
    postgres: wrap(source),
    add: (run, leg, manager) => (manager?.getRepository(typeormLeg) ?? injected).save({ run, leg }),
    has: (run, leg) => injected.countBy({ run, leg }),
    transaction: (work) => source.transaction(work),
  };
}

export const create = (on, run, leg) => on.leg.create({ data: { run, leg } });
export const usingPrisma = (prisma) => ({
  add: (run, leg, on = prisma) => create(on, run, leg),
  addAll: (run, leg) => prisma.$transaction([create(prisma, run, leg), prisma.leg.count()]),
  has: (run, leg) => prisma.leg.findUnique({ where: { run_leg: { run, leg } } }),
  transaction: (work) => prisma.$transaction(work),
});
