import { fieldOf, SendonceError } from '@sendonce/foundation';
import { forwarded } from '@sendonce/producer-core/transport';
import { ClusterView } from '../cluster/cluster-view.ts';
import { noteCommitFailure } from '../failure/unknown-commit.ts';
import type { MovedRecord } from '../model/moved-record.ts';
import type { OffsetTransaction, TransactionRunner } from '../model/transaction-runner.ts';
import { confirmTopics } from '../partition/confirm-topics.ts';
import type { RunningTransaction } from '../partition/handling-state.ts';
import type { Partition } from '../partition/partition.ts';
import type { Delivery } from './delivery.ts';
import type { AttemptParts } from './parts.ts';

type Work = (tx: OffsetTransaction) => Promise<unknown>;

/**
 * Runs the Kafka transactions of the option `transactions`. Partitions are handled concurrently, but a single producer runs one transaction
 * at a time, so they queue for it here. The transactions of a producer pool bypass this queue.
 */
export class TransactionQueue implements TransactionRunner {
  readonly #runner: TransactionRunner;
  readonly #deps: AttemptParts;
  #tail: Promise<unknown> = Promise.resolve();

  constructor(runner: TransactionRunner, deps: AttemptParts) {
    this.#runner = runner;
    this.#deps = deps;
  }

  /** Runs a transaction for the consumer's own offset commits, such as that of a start position or a seek. */
  transaction(work: Work): Promise<unknown> {
    return this.#enqueue(work, { background: true });
  }

  /** Runs `work` in a transaction that also commits the offsets of the delivery's messages. */
  async commitWith({ partition, messages, context }: Delivery, work: Work): Promise<void> {
    // The partition shows the transaction's phase, so that `health()` can tell a wait for Kafka from a wait for the handler.
    const running: RunningTransaction = { phase: 'queued', producerError: () => producerErrorOf(this.#runner) };
    partition.handling.beginTransaction(running);
    const withOffsets: Work = async (tx) => {
      running.phase = 'open';
      try {
        // The partition may have been revoked while the transaction waited in the queue.
        context.signal.throwIfAborted();
        await work(tx);
      } finally {
        running.phase = 'ending';
      }
      await this.#requireSameTopic(partition);
      tx.consumed(context.group, messages);
    };
    try {
      await this.#enqueue(withOffsets, undefined, () => {
        running.phase = 'beginning';
      });
    } finally {
      partition.handling.endTransaction(running);
    }
    // The transaction has committed the offset, so the consumer need not commit it again.
    partition.commits.committed(Number(messages.at(-1)!.offset) + 1);
  }

  /** Writes a failed message to another topic and commits its offset atomically, so that a crash cannot duplicate or lose it. */
  async move(delivery: Delivery, record: MovedRecord): Promise<void> {
    // The target topic is checked before the transaction begins: one that waited for a missing topic would block the other partitions.
    const cluster = new ClusterView(this.#deps.options.transport, [record.topic]);
    await cluster.refresh();
    const fault = cluster.faultOf(record.topic);
    if (fault !== null) throw new SendonceError(fault, { code: 'TOPIC_UNKNOWN', retriable: true });
    await this.commitWith(delivery, (tx) => tx.send(forwarded(record)));
  }

  /**
   * Throws if the partition's topic was deleted and recreated. TxnOffsetCommit identifies a topic by name, not by ID. With the KIP-848
   * protocol the new topic's partition may already have another owner, whose offset this transaction would overwrite.
   */
  async #requireSameTopic(partition: Partition): Promise<void> {
    const { cluster, partitions } = this.#deps;
    const { runtime } = this.#deps.options;
    if (partition.isTopicUnconfirmed(runtime.monotonicMs()))
      await confirmTopics({ cluster, runtime }, [...partitions.values()]);
    if (partition.incarnation === cluster.incarnationOf(partition.topic)) return;
    throw new SendonceError(`Topic "${partition.topic}" was recreated, so the offset of its message is void.`, {
      code: 'TOPIC_UNKNOWN',
      retriable: true,
    });
  }

  /**
   * Runs `work` in a transaction. With a single producer it waits for earlier transactions, and `onBegin` is called when that wait ends.
   * With a pool `onBegin` is not called, since a pool does not show when a producer becomes free.
   */
  #enqueue(work: Work, options?: { readonly background?: boolean }, onBegin?: () => void): Promise<unknown> {
    const isSingle = this.#runner.begin !== undefined;
    const transact = async (): Promise<void> => {
      if (isSingle) onBegin?.();
      let isCommitting = false;
      try {
        await this.#runner.transaction(
          async (tx) => {
            await work(tx);
            isCommitting = true;
          },
          isSingle ? options : undefined,
        );
      } catch (error) {
        if (isCommitting) noteCommitFailure(error);
        throw error;
      }
    };
    if (!isSingle) return transact();
    const run = this.#tail.then(transact);
    this.#tail = run.catch(() => {});
    return run;
  }
}

/**
 * Returns why the producer, or one in the pool, cannot write its pending records. The reason is read defensively, since an application's
 * own runner may have no `health` method, or one that returns something else.
 */
function producerErrorOf(runner: TransactionRunner): string | undefined {
  const read = fieldOf(runner, 'health');
  if (typeof read !== 'function') return;
  try {
    const health: object = read.call(runner);
    const producers: readonly unknown[] = runner.begin === undefined ? Object.values(health) : [health];
    const [first]: readonly unknown[] = producers.flatMap((each) => fieldOf(each, 'blocked') ?? []);
    const reason = fieldOf(first, 'reason');
    return typeof reason === 'string' ? `${fieldOf(first, 'name')}: ${reason}` : undefined;
  } catch {
    return;
  }
}
