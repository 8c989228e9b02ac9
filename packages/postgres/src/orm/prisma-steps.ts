/** What `joined` tells a user whose Prisma client cannot join. `joined-prisma-steps.long.test.ts` follows these steps. */

/** Prisma's adapters write and read a `timestamptz` as if the session were in UTC. In a handler, the session is one of the client's pool. */
const useAdapter = `Import PrismaPg from @prisma/adapter-pg, and use joined(new PrismaClient({ adapter: new PrismaPg({ connectionString, options: '-c timezone=UTC' }) })). Give the pool that you pass to createClient those options too. Without them, timestamptz values shift if the database's time zone is not UTC. If the URL has ?schema=NAME, also pass { schema: 'NAME' } as PrismaPg's second argument`;

export const stepsToLeaveRustEngine: string = `needs Prisma 7, or 6.19 with engineType = "client", and the adapter @prisma/adapter-pg. Prisma's Rust engine cannot join. To leave it:
1. Run: npm install prisma@6.19 @prisma/client@6.19 @prisma/adapter-pg@6.19
2. In the generator block of schema.prisma, set engineType = "client"
3. Run: npx prisma generate
4. ${useAdapter}
5. Change code that reads meta.target of the error P2002, which no longer has it. The columns are in meta.driverAdapterError.cause.constraint.fields
6. Check the URL's sslmode. Without one, the adapter uses no TLS. With sslmode=require, it refuses a self-signed certificate: add sslrootcert=FILE to trust that certificate, or give the adapter sslmode=no-verify to accept any`;

/** For a client that has left the Rust engine, but has another adapter, or none. */
export function stepsToAdapter(adapterName: string | undefined, prismaVersion = 'latest'): string {
  return `needs Prisma's adapter @prisma/adapter-pg, but this client has ${adapterName ?? 'none'}. That adapter connects to any Postgres database, including Neon. To switch:
1. Run: npm install @prisma/adapter-pg@${prismaVersion}
2. ${useAdapter}`;
}
