import type { Mention } from './mentions.ts';

const pages = ['changing', 'deduplication', 'errors', 'installation', 'permissions', 'redis', 'runbook', 'strict'];

const runbookHeadings = [
  'A partition is blocked',
  'Buffer full',
  'Choosing a delivery timeout',
  'Consumer lag',
  'Correct published events',
  'Dead letters',
  'Duplicates',
  'Epoch bumps',
  'Fenced',
  'Handle events again',
  'Keys are waiting',
  'Old timestamps',
  'Out of order',
  'Outbox',
  'Producer churn',
  'Rebalances',
  'Records failed',
  'Retries',
  'Rewind a group',
  'Transactions',
  'Unknown producer',
  'Unsettled calls',
];

/** The packages' READMEs link to these. */
const optionHeadings = [
  'Client',
  'Consumer',
  'Deduplicator',
  'In-memory cluster',
  'Kafka transport',
  'NestJS',
  'Outbox',
  'Producer',
  'Test bed',
];

const manualHeadings = [
  'Changing a running service',
  'Logical replication',
  'Remove retry topics',
  'Upgrading the servers',
];

/**
 * The pages and headings that released messages and alerts print. Users run those releases and keep copies of the alerts, so each must
 * stay even when the source stops mentioning it.
 */
export const releasedMentions: readonly Mention[] = [
  ...pages.map((name) => ({ page: `docs/reference/${name}.md`, heading: null })),
  ...runbookHeadings.map((heading) => ({ page: 'docs/reference/runbook.md', heading })),
  ...optionHeadings.map((heading) => ({ page: 'docs/reference/options.md', heading })),
  { page: 'docs/reference/events.md', heading: 'Consumer events' },
  ...manualHeadings.map((heading) => ({ page: null, heading })),
  { page: 'docs/guide/changing.md', heading: 'Add partitions', hasMoved: true },
  { page: 'docs/reference/changing.md', heading: 'Add partitions' },
  { page: 'docs/reference/changing.md', heading: 'Turn strict on or off' },
  { page: 'docs/reference/migrating-from-kafkajs.md', heading: 'Tracing' },
];
