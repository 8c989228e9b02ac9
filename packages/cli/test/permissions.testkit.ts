/** Reads the grants in docs/reference/permissions.md, so that a test gives its users exactly those. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { type AclEntry, AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs';

const page = readFileSync(`${import.meta.dirname}/../../../docs/reference/permissions.md`, 'utf8');
const columns = [AclResourceTypes.TOPIC, AclResourceTypes.GROUP, AclResourceTypes.TRANSACTIONAL_ID];

/** The cells of each row of the two Kafka tables. */
export const kafkaRows: readonly string[][] = page
  .slice(page.indexOf('## Kafka'), page.indexOf('## Postgres'))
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

/** Returns the page's block of code that contains `text`. */
export function blockWith(text: string): string {
  return Array.from(page.matchAll(/^```\w+\n([^`]*)^```/gm), ([, code]) => code!).find((code) => code.includes(text))!;
}

/** Runs the page's shell lines, and returns the arguments of each call of `kafka-acls.sh`. */
export function aclCommands(brokers: string): string[][] {
  const script = `kafka-acls.sh() { echo "$@"; }\n${blockWith('kafka-acls.sh')}`;
  const env = { PATH: process.env.PATH, KAFKA_BROKERS: brokers };
  const lines = execFileSync('bash', ['--norc', '-ec', script], { env, encoding: 'utf8' }).trim().split('\n');
  return lines.map((line) => line.split(' '));
}

/** Returns the arguments of the page's `ACL` command for this Redis user. */
export function redisRulesOf(user: string): string[] {
  return new RegExp(`^ACL (SETUSER ${user} .*)$`, 'm').exec(page)![1]!.split(' ');
}

/** Returns the statement that gives the role `writer` what the page lists for `outbox.add` on this table. */
export function writerGrantOn(table: string): string {
  const [, privileges] = new RegExp(`((?:[A-Z]+(?:, | and ))*[A-Z]+) on \`${table}\``).exec(page)!;
  return `GRANT ${privileges!.replace(' and', ',')} ON sendonce.${table} TO writer`;
}
