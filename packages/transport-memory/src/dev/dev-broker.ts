import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import type { Runtime, SendonceError } from '@sendonce/foundation';
import { createMemoryCluster, type MemoryCluster } from '../cluster.ts';
import type { ListenOptions } from '../wire/listen-options.ts';
import type { WireObserver } from '../wire/wire-connection.ts';
import { applyChange } from './changes.ts';
import { ConnectedMembers } from './connected-members.ts';
import { Journal } from './journal.ts';
import { checkEnd, readEnd } from './journal-end.ts';
import { type Change, type ClusterChange, readJournal } from './journal-file.ts';
import { SizeCap } from './size-cap.ts';

export interface DevBrokerOptions {
  /** The journal, which is created if it is missing. Only one broker may use it at a time. `FILE.new` and `FILE.end` belong to it. */
  readonly file: string;
  /** The port on 127.0.0.1, or 0 for a free one. */
  readonly port: number;
  /** Passwords by username. If set, clients must log in. */
  readonly users?: ListenOptions['users'];
  /** The size to which the topics are cut back, for tests. */
  readonly keptBytes?: number | undefined;
  /** The size at which sends are refused, for tests. */
  readonly maxBytes?: number | undefined;
  /** The broker's clock, for tests. */
  readonly runtime?: Runtime | undefined;
}

export interface DevBroker extends AsyncDisposable {
  /** The broker's `host:port`. */
  readonly brokers: string;
  /** The ID that the journal keeps. A new journal has a new one. */
  readonly clusterId: string;
  /** Resolves if the journal cannot be written, as on a full disk. The broker has then stopped serving. */
  readonly failure: Promise<SendonceError>;
}

const defaultKeptBytes = 64 * 1024 * 1024;
const defaultMaxBytes = 512 * 1024 * 1024;
/** A holiday must not rewind the groups. */
const offsetsRetentionMs = 3_650 * 86_400_000;
/** Each start issues its own range of producer IDs. A new producer with an old ID would have its first batches taken for duplicates. */
const producerIdsPerStart = 2n ** 24n;

/**
 * Starts the broker of `sendonce dev`. Its topics and offsets survive in a journal, and a member leaves its group when its connections close.
 *
 * The broker's own configs, unlike those of topics, do not survive a restart. Set the topic's config instead.
 * @throws {SendonceError} `DEV_JOURNAL` if the journal is damaged, has lost its end or is from a later release. The file is then unchanged.
 * @throws {ConfigError} naming `port`, if the port is in use. The file is then unchanged.
 */
export async function startDevBroker(options: DevBrokerOptions): Promise<DevBroker> {
  const { file, port, users, keptBytes = defaultKeptBytes, maxBytes = defaultMaxBytes, runtime } = options;
  const cluster = createMemoryCluster({ runtime, offsetsRetentionMs });
  const { controller, groups } = cluster.context;
  const identity = restore(cluster, file);
  const members = new ConnectedMembers(groups);
  members.removeAll();

  const cap = new SizeCap(cluster.context, { keptBytes, maxBytes });
  controller.refusalOf = (topic) => cap.refusalOf(topic);
  const journal = new Journal({ path: file, controller, cluster: identity, cap, keptBytes });
  const failure = Promise.withResolvers<SendonceError>();
  let isServing = false;
  const save = (): boolean => {
    try {
      if (isServing) journal.save();
    } catch (error) {
      isServing = false;
      void address.close().then(() => failure.resolve(error as SendonceError));
    }
    return isServing;
  };
  const observer: WireObserver = {
    received: (connection, request) => members.noteRequest(connection, request),
    mayRespond(connection, request, reply) {
      members.noteReply(connection, request, reply);
      return save();
    },
    closed: (connection) => members.noteClosed(connection),
  };
  // The port comes before the first write, so that a second broker on the same port leaves the first one's journal alone.
  const address = await cluster.listenWith(observer, { port, users });
  const stop = async (): Promise<void> => {
    isServing = false;
    await address.close();
    // This ends the timers of open transactions.
    cluster.broker(1).kill();
    journal.close();
  };
  try {
    journal.save();
  } catch (error) {
    await stop();
    throw error;
  }
  isServing = true;
  const { clusterId } = identity;
  return { brokers: address.brokers[0]!, clusterId, failure: failure.promise, [Symbol.asyncDispose]: stop };
}

/** Loads the journal into a new cluster, if there is one. */
function restore(cluster: MemoryCluster, file: string): ClusterChange {
  const { controller, groups, transactions } = cluster.context;
  controller.deletesByAge = false;
  // These calls create the internal topics, with the coordinators that follow them.
  groups.partitionOf('');
  transactions.partitionOf('');
  // The client's `ensureTopics` recognises the prefix.
  let last: ClusterChange = { kind: 'cluster', clusterId: `memory-dev-${randomBytes(6).toString('hex')}`, starts: 0 };
  // The coordinators load their logs when the broker starts.
  cluster.broker(1).kill();
  const noted = readEnd(file);
  const apply = (change: Change): void => {
    if (change.kind === 'cluster') last = change;
    else applyChange(controller, change);
  };
  const bytes = existsSync(file) ? readJournal(file, apply) : null;
  checkEnd(file, bytes === null ? null : { ...last, bytes }, noted);
  controller.clusterId = last.clusterId;
  controller.producerIds.skipTo(BigInt(last.starts) * producerIdsPerStart);
  cluster.broker(1).restart();
  return { ...last, starts: last.starts + 1 };
}
