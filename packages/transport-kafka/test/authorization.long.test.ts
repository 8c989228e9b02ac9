import { createProducer } from '@sendonce/producer-core';
import { type KafkaCluster, startKafka, withAdmin } from '@sendonce/test-services';
import { type AclEntry, AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createKafkaTransport } from '../src/index.ts';

// These tests run against a broker that denies every operation that no ACL allows.

const password = 'correct-horse-battery';
let kafka: KafkaCluster;

beforeAll(async () => {
  kafka = await startKafka({
    secured: { users: { writer: password, stranger: password } },
    config: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    },
  });
  await kafka.createTopic({ topic: 'allowed' });
  await kafka.createTopic({ topic: 'hidden' });
  await kafka.createTopic({ topic: 'read-only' });
  await withAdmin(kafka.bootstrap, (admin) =>
    admin.createAcls({
      acl: [
        allow('writer', 'allowed', AclOperationTypes.WRITE),
        allow('writer', 'read-only', AclOperationTypes.DESCRIBE),
        allow('stranger', 'read-only', AclOperationTypes.DESCRIBE),
      ],
    }),
  );
});
afterAll(() => kafka?.stop());

const allow = (user: string, topic: string, operation: AclOperationTypes): AclEntry => ({
  principal: `User:${user}`,
  host: '*',
  resourceType: AclResourceTypes.TOPIC,
  resourceName: topic,
  resourcePatternType: ResourcePatternTypes.LITERAL,
  operation,
  permissionType: AclPermissionTypes.ALLOW,
});

function producerOf(username: string, idempotence = true) {
  return createProducer({
    transport: createKafkaTransport({
      brokers: kafka.secured!.sasl,
      clientId: username,
      sasl: { mechanism: 'plain', username, password },
      unencryptedCredentialsTo: ['127.0.0.1'],
    }),
    idempotence,
    logger: { info: () => {}, warn: () => {} },
  });
}

describe('authorization', () => {
  test('createProducer rejects at once for a user without any WRITE permission, and the error names the ACL to grant', async () => {
    const error: Error = await producerOf('stranger').then(
      () => expect.unreachable(),
      (reason) => reason,
    );
    expect(error).toMatchObject({ name: 'ProtocolError', errorName: 'CLUSTER_AUTHORIZATION_FAILED', retriable: false });
    expect(error.message).toContain('IDEMPOTENT_WRITE');
  });

  test.each([true, false])(
    "a send to a topic with DESCRIBE but no WRITE permission fails with an AuthorizationError and deliveryStatus: 'not-stored' (idempotence: %s)",
    async (idempotence) => {
      await using producer = await producerOf('writer', idempotence);
      const refused = producer.send({ topic: 'read-only', value: 'v' });
      const stored = producer.send({ topic: 'allowed', value: 'v' });
      await expect(refused).rejects.toMatchObject({
        name: 'AuthorizationError',
        code: 'AUTHORIZATION',
        deliveryStatus: 'not-stored',
        topic: 'read-only',
        message: expect.stringContaining('Grant it WRITE'),
      });
      expect((await stored).offset).toBeGreaterThanOrEqual(0n);
    },
  );

  test('a send to a topic without DESCRIBE permission fails with an AuthorizationError before any attempt, while a send to a permitted topic succeeds', async () => {
    await using producer = await producerOf('writer');
    const refused = producer.send({ topic: 'hidden', value: 'v' });
    const stored = producer.send({ topic: 'allowed', value: 'v' });
    await expect(refused).rejects.toMatchObject({
      name: 'AuthorizationError',
      code: 'AUTHORIZATION',
      deliveryStatus: 'not-stored',
      attempts: 0,
      topic: 'hidden',
    });
    expect((await stored).offset).toBeGreaterThanOrEqual(0n);
  });

  test('a producer that was denied access to a topic can send to it once WRITE is granted, without a restart', async () => {
    await kafka.createTopic({ topic: 'granted-late' });
    await using producer = await producerOf('writer');
    await expect(producer.send({ topic: 'granted-late', value: 'early' })).rejects.toMatchObject({
      code: 'AUTHORIZATION',
    });
    await withAdmin(kafka.bootstrap, (admin) =>
      admin.createAcls({ acl: [allow('writer', 'granted-late', AclOperationTypes.WRITE)] }),
    );
    expect((await producer.send({ topic: 'granted-late', value: 'late' })).offset).toBe(0n);
    expect((await kafka.readAll('granted-late')).map(({ value }) => String(value))).toEqual(['late']);
  });
});
