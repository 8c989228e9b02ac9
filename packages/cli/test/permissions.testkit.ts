/** Reads the grants in docs/reference/permissions.md, so that a test gives its users exactly those. */
import { execFileSync } from 'node:child_process';
import { listings } from '@sendonce/test-services/manual';
import { type AclEntry, AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs';

/** The rows that each Kafka user gets. */
export const users = {
  reader: ['consume'],
  publisher: ['publish'],
  forwarder: ['consume', 'publish'],
  creator: ['ensureTopics'],
  'dead-letterer': ['consume', 'deadLetterTopic'],
  watcher: ['consume', 'deadLetterTopic', 'health()'],
  retrier: ['consume', 'deadLetterTopic', 'retryDelaysMs'],
  transactor: ['consume', 'Kafka transactions'],
  viewer: ['status'],
  skipper: ['status', 'skip'],
  rewinder: ['status', 'rewind --execute'],
  discarder: ['status', 'dead-letters discard'],
  replayer: ['status', 'dead-letters discard', 'dead-letters replay'],
  verifier: ['outbox verify'],
  doctor: ['doctor'],
};
/** The users of the page's shell lines, and the rows that those lines are said to grant. */
export const shellUsers = { billing: ['consume', 'publish', 'deadLetterTopic', 'retryDelaysMs'], ops: ['status'] };

const columns = [AclResourceTypes.TOPIC, AclResourceTypes.GROUP, AclResourceTypes.TRANSACTIONAL_ID];

/** The cells of each row of the two Kafka tables. */
export const kafkaRows: readonly string[][] = listings
  .kafkaPermissions()
  .split('\n')
  .filter((line) => line.startsWith('|') && !/^\| (---|The )/.test(line))
  .map((line) => line.split('|').slice(1, -1));

/** Returns the first row whose first cell names the feature or command. */
export function rowOf(feature: string): string[] {
  const row = kafkaRows.find(([uses]) => uses!.includes(`\`${feature}\``) || uses!.includes(`[${feature}]`));
  if (row === undefined) throw new Error(`The page has no row for ${feature}.`);
  return row;
}

/** Returns the ACLs of these features' rows. A cell has grants such as "`a`, `b-*`: READ, WRITE", separated by semicolons. */
export function aclsOf(user: string, features: readonly string[]): AclEntry[] {
  const grants = features.flatMap((feature) =>
    columns.flatMap((resourceType, index) =>
      Array.from(rowOf(feature)[index + 1]!.matchAll(/([^;]+): ([^;]+)/g), ([, names, operations]) => ({
        resourceType,
        names: names!.match(/[^`, ]+/g)!,
        operations: operations!.match(/\w+/g) as (keyof typeof AclOperationTypes)[],
      })),
    ),
  );
  return grants.flatMap(({ resourceType, names, operations }) =>
    names.flatMap((name) =>
      operations.map((operation) => ({
        ...{ principal: `User:${user}`, host: '*', permissionType: AclPermissionTypes.ALLOW, resourceType },
        operation: AclOperationTypes[operation],
        resourceName: name.replace(/(?<=.)\*$/, ''),
        resourcePatternType: /.\*$/.test(name) ? ResourcePatternTypes.PREFIXED : ResourcePatternTypes.LITERAL,
      })),
    ),
  );
}

/** Runs the page's shell lines, and returns the arguments of each call of `kafka-acls.sh`. */
export function aclCommands(brokers: string): string[][] {
  const script = `kafka-acls.sh() { echo "$@"; }\n${listings.kafkaAcls()}`;
  const env = { PATH: process.env.PATH, KAFKA_BROKERS: brokers };
  const lines = execFileSync('bash', ['--norc', '-ec', script], { env, encoding: 'utf8' }).trim().split('\n');
  return lines.map((line) => line.split(' '));
}

/** Returns the statement that gives the role `writer` privileges on a table, which the page lists in words. */
export function writerGrantOn(table: string, privileges: string): string {
  return `GRANT ${privileges.replace(' and', ',')} ON sendonce.${table} TO writer`;
}
