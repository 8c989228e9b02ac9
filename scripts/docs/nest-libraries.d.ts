/** The parts that the NestJS page uses of libraries that this repository does not install. */

declare module '@nestjs/typeorm' {
  import type { DynamicModule, Type } from '@nestjs/common';
  import type { DataSourceOptions } from 'typeorm';

  export function InjectRepository(entity: Type): ParameterDecorator;
  export function getRepositoryToken(entity: Type): string;
  export const TypeOrmModule: {
    forRoot(options: DataSourceOptions & { autoLoadEntities?: boolean }): DynamicModule;
    forFeature(entities: Type[]): DynamicModule;
  };
}

declare module '@nestjs/testing' {
  import type { INestApplicationContext, ModuleMetadata } from '@nestjs/common';

  export const Test: {
    createTestingModule(metadata: ModuleMetadata): { compile(): Promise<INestApplicationContext> };
  };
}

declare module 'typeorm-transactional' {
  export function Transactional(): MethodDecorator;
  export function runOnTransactionCommit(hook: () => void): void;
}
