import type { Pool, PoolClient } from 'pg';
import { expectTypeOf, test } from 'vitest';
import { z } from 'zod';
import { type Client, defineTopic, type EarlierCall, type MessageOf, type SqlClientOf } from '../index.ts';

const transfers = defineTopic('transfers', { events: { requested: z.object({ amount: z.number() }) } });
const group = { groupId: 'payouts', topics: [transfers], deadLetterTopic: 'payouts.dlq', handle() {} } as const;

test('onGiveUp has the types of handle, and the failure', () => {
  const withPostgres = (
    sendonce: Client<SqlClientOf<Pool>>,
    refund: (client: Pick<PoolClient, 'query'>, event: MessageOf<[typeof transfers]>) => Promise<void>,
  ) => sendonce.consume({ ...group, onGiveUp: (event, { client }) => refund(client, event) });
  const withRedis = (sendonce: Client<never, 'redis'>) =>
    sendonce.consume({
      ...group,
      onGiveUp({ value }, context) {
        expectTypeOf(value.amount).toEqualTypeOf<number>();
        expectTypeOf(context.error).toBeUnknown();
        expectTypeOf(context.earlierCalls()).toEqualTypeOf<EarlierCall[]>();
        expectTypeOf(context).not.toHaveProperty('client');
      },
    });
  expectTypeOf([withPostgres, withRedis]).items.toBeFunction();
});
