/** The compiler checks these. No function is called. */
import type { INestApplication } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { Client, SqlClient } from '@sendonce/client';
import type { ConsumerMessage } from '@sendonce/consumer';
import { describe, expectTypeOf, test } from 'vitest';
import { SENDONCE_CLIENT, SendonceStrategy } from './index.ts';

describe('the strategy’s client needs no type annotation', () => {
  const options = { groupId: 'billing', deadLetterTopic: 'dlq', dedup: { key: { jsonPointer: '/id' } } };

  test('in a hybrid application', () => {
    expectTypeOf((app: INestApplication) => [
      new SendonceStrategy({ client: app.get(SENDONCE_CLIENT), ...options }),
      new SendonceStrategy({ client: () => app.get(SENDONCE_CLIENT), ...options }),
    ]).returns.toEqualTypeOf<SendonceStrategy[]>();
  });

  test('in a microservice, which is created from the strategy', () => {
    expectTypeOf(async (root: new () => object) => {
      const strategy = new SendonceStrategy({ client: () => app.get(SENDONCE_CLIENT), ...options });
      const app = await NestFactory.createMicroservice(root, { strategy });
      return strategy;
    }).returns.resolves.toEqualTypeOf<SendonceStrategy>();
  });

  test('and the other options keep their types', () => {
    expectTypeOf((app: INestApplication) => {
      const client = () => app.get(SENDONCE_CLIENT);
      const redis = (): Client<SqlClient, 'redis'> => client();
      new SendonceStrategy({ client: redis, groupId: 'billing', dedup: { key: ({ topic }) => topic } });
      new SendonceStrategy({ client, groupId: 'billing', dedup: false });
      new SendonceStrategy({
        client,
        groupId: 'billing',
        dedup: { key: (message) => String(expectTypeOf(message).toEqualTypeOf<ConsumerMessage>()) },
      });
      // @ts-expect-error The option is misspelled.
      new SendonceStrategy({ client, groupId: 'billing', dedup: { keepResults: true } });
      // @ts-expect-error The group is missing.
      new SendonceStrategy({ client });
    }).toBeFunction();
  });
});
