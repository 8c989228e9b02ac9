/** What the Testing page uses of a generated Prisma client, which exists only in a project. */
declare module '#prisma' {
  import type { PrismaPg } from '@prisma/adapter-pg';

  export const PrismaClient: new (options: { adapter: PrismaPg }) => { $connect(): Promise<void> };
}
