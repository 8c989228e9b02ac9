import { joined, joinedPrisma } from '@sendonce/client';
import { newPrisma8 } from '@sendonce/test-services/prisma-8';

/** Returns the `open` of `itJoins`, with these options of Prisma. The client is unjoined unless `wrap` is `joined`. */
export const prisma8With =
  (options = {}) =>
  ({ pool }, wrap) =>
    usingPrisma8(wrap === joined ? joinedPrisma(pool, (pg) => newPrisma8(pg, options)) : newPrisma8(pool, options));

export const usingPrisma8 = (db) => ({
  db,
  add: (run, leg, on = db) => on.orm.public.Leg.create({ run, leg }),
  has: (run, leg) => db.orm.public.Leg.where({ run, leg }).first(),
  transaction: (work) => db.transaction(work),
});
