/** Turns the topics of a one-broker cluster into a journal's changes, and back. Offsets and transactions are in internal topics. */
import type { Configs } from '../config/config-definition.ts';
import { isInternal } from '../config/internal-topics.ts';
import { LogBatch } from '../log/log-batch.ts';
import type { Controller } from '../replication/controller.ts';
import type { Change, ClusterChange, LogChange, TopicChange } from './journal-file.ts';

interface SeenTopic {
  readonly topicId: string;
  readonly configs: Configs;
  /** Each partition's log start and log end offset. */
  readonly bounds: (readonly [start: number, end: number])[];
}

/** Finds what has changed since it last looked. Its first look yields everything. */
export class ChangeFinder {
  readonly #controller: Controller;
  readonly #seen = new Map<string, SeenTopic>();

  constructor(controller: Controller) {
    this.#controller = controller;
  }

  *changes(): Generator<Change, void, undefined> {
    const controller = this.#controller;
    for (const [topic, { topicId }] of this.#seen) {
      if (controller.topicId(topic) === topicId) continue;
      this.#seen.delete(topic);
      yield { kind: 'deleted', topic };
    }
    for (const topic of controller.topicNames) {
      const { configs } = controller.topic(topic)!;
      const partitions = controller.partitionsOf(topic);
      const seen = this.#seen.get(topic);
      const bounds = seen?.bounds ?? [];
      if (configs !== seen?.configs || partitions.length !== bounds.length) {
        const topicId = controller.topicId(topic)!;
        this.#seen.set(topic, { topicId, configs, bounds });
        yield { kind: 'topic', topic, topicId, partitions: partitions.length, configs: Object.fromEntries(configs) };
      }
      for (const { index: partition, shown } of partitions) {
        const { log } = shown.replica;
        const { logStartOffset: start, logEndOffset: end } = log;
        bounds[partition] ??= [0, 0];
        const [seenStart, seenEnd] = bounds[partition];
        if (start === seenStart && end === seenEnd) continue;
        bounds[partition] = [start, end];
        yield { kind: 'log', topic, partition, start, batches: [...log.batchesFrom(Math.max(start, seenEnd))] };
      }
    }
  }
}

/** Applies a change to a cluster that has its internal topics, and whose broker is down. */
export function applyChange(controller: Controller, change: Exclude<Change, ClusterChange>): void {
  if (change.kind === 'deleted') controller.deleteTopic(change.topic);
  else if (change.kind === 'log') applyLog(controller, change);
  else if (!isInternal(change.topic)) applyTopic(controller, change);
}

function applyTopic(controller: Controller, { topic, topicId, partitions, configs: given }: TopicChange): void {
  const configs = new Map(Object.entries(given));
  if (controller.topic(topic) === undefined) {
    const options = { partitions, replicationFactor: 1, firstOffset: 0, configs, defaults: new Map() };
    controller.addTopic(topic, options, [], topicId);
    return;
  }
  controller.setTopicConfigs(topic, configs);
  if (partitions > controller.partitionsOf(topic).length) controller.addPartitions(topic, partitions);
}

function applyLog(controller: Controller, { topic, partition, start, batches: stored }: LogChange): void {
  const { replica } = controller.partition(topic, partition)!.shown;
  const batches = stored.map(({ bytes, appendedMs }) => new LogBatch(bytes, appendedMs));
  // The log may start inside its first batch.
  const first = Math.min(start, batches[0]?.baseOffset ?? start);
  if (first > replica.log.logEndOffset) replica.restartAt(first);
  for (const batch of batches) {
    // Only compaction leaves gaps.
    if (batch.baseOffset > replica.log.logEndOffset) replica.log.compactedUpTo = batch.baseOffset;
    replica.append(batch);
  }
  replica.highWatermark = replica.log.logEndOffset;
  replica.deleteBefore(start);
}
