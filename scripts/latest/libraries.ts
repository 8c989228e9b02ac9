/** What `npm run latest -w scripts` installs for each entry of "Supported versions". */

export interface Library {
  /** The library's package, which is installed as `latest`. */
  readonly package: string;
  /** A package of the same library that the program does not need. Only its latest version is compared with the manual. */
  readonly watched?: string;
  /** What the program needs beside the library, sendonce and `pg`. */
  readonly others?: readonly string[];
  /** A file in `programs/`. */
  readonly program: string;
}

/** The package that contains the binary of Node, and needs no install script. */
export const nodePackage = `node-${process.platform}-${process.arch}`;

/** The keys are the names in the manual's table. */
export const libraries: Readonly<Record<string, Library>> = {
  Node: { package: nodePackage, program: 'pg.mjs' },
  pg: { package: 'pg', program: 'pg.mjs' },
  PGlite: { package: '@electric-sql/pglite', program: 'pglite.mjs' },
  Drizzle: { package: 'drizzle-orm', program: 'drizzle.mjs' },
  Knex: { package: 'knex', program: 'knex.mjs' },
  Kysely: { package: 'kysely', program: 'kysely.mjs' },
  MikroORM: { package: '@mikro-orm/postgresql', others: ['@mikro-orm/core'], program: 'mikro-orm.mjs' },
  'pg-promise': { package: 'pg-promise', program: 'pg-promise.mjs' },
  'Prisma 6 and 7': {
    package: '@prisma/client',
    others: ['prisma@7', '@prisma/adapter-pg'],
    program: 'prisma-7.mjs',
  },
  // The package `prisma` is what a new user installs, so its next major version must be noticed too.
  'Prisma 8': { package: '@prisma/orm-postgres', watched: 'prisma', program: 'prisma-8.mjs' },
  Sequelize: { package: 'sequelize', program: 'sequelize.mjs' },
  TypeORM: { package: 'typeorm', program: 'typeorm.mjs' },
  ioredis: { package: 'ioredis', program: 'ioredis.mjs' },
  'node-redis': { package: 'redis', program: 'node-redis.mjs' },
  '@opentelemetry/api': { package: '@opentelemetry/api', program: 'opentelemetry.mjs' },
};
