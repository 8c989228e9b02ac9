import { expect, test } from 'vitest';
import { aclsOf, kafkaRows, rowOf, shellUsers, users } from './permissions.testkit.ts';

test('each row of the manual’s Kafka tables has a user in permissions.long.test.ts', () => {
  expect(new Set(Object.values(users).flat().map(rowOf))).toEqual(new Set(kafkaRows));
});

test.each([...new Set(Object.values({ ...users, ...shellUsers }).flat())])('the row of %s names ACLs', (feature) => {
  const operations = aclsOf('user', [feature]).map(({ operation }) => operation);
  expect(operations).not.toEqual([]);
  expect(operations).not.toContain(undefined);
});
