import { lossAdvice } from '@sendonce/foundation';
import type { BumpReport } from '../partition/decision.ts';
import type { Partition } from '../partition/partition.ts';
import type { ResolutionTrigger } from '../partition/resolution.ts';
import { pauseBeforeRetry } from './retry-pause.ts';
import type { SenderPorts } from './sender-ports.ts';

/** Events and warnings for a partition's decisions. */

export function reportResolution(
  { topic, index }: Partition,
  { observer, stats, deferred }: SenderPorts,
  trigger: ResolutionTrigger,
): void {
  stats.resolutions++;
  deferred.add(() => observer.event({ type: 'resolving', topic: topic.name, partition: index, trigger }));
}

export function reportBump(partition: Partition, ports: SenderPorts, report: BumpReport): void {
  const { observer, stats, options, deferred } = ports;
  const { trigger, renumbered, dataLossSuspected } = report;
  const { topic, index, producerId, epoch } = partition;
  stats.epochBumps++;
  // A broker that rejects every sequence number must not make the producer burn through epochs without a backoff.
  if (trigger === 'out-of-order' || trigger === 'unknown-producer') {
    pauseBeforeRetry(partition, ports, options.runtime.monotonicMs());
  }
  if (dataLossSuspected) reportDataLoss(partition, ports, trigger);
  deferred.add(() =>
    observer.event({
      type: 'epoch-bumped',
      topic: topic.name,
      partition: index,
      producerId,
      epoch,
      trigger,
      renumbered,
    }),
  );
}

const lossWarningGapMs = 60_000;

export function reportDataLoss(
  partition: Partition,
  { observer, stats, options, deferred }: SenderPorts,
  trigger: string,
): void {
  const { topic, index } = partition;
  stats.dataLossSuspected++;
  const nowMs = options.runtime.monotonicMs();
  const isFresh = nowMs - partition.lossWarnedAtMs >= lossWarningGapMs;
  if (isFresh) partition.lossWarnedAtMs = nowMs;
  deferred.add(() => {
    observer.event({ type: 'data-loss-suspected', topic: topic.name, partition: index, trigger });
    if (!isFresh) return;
    observer.warn(
      `Partition ${topic.name}-${index} has lost records that it acknowledged to this producer (${trigger}). ` +
        `Check for an unclean leader election or log truncation. ${lossAdvice}`,
      'SENDONCE_DATA_LOSS_SUSPECTED',
      { topic: topic.name, partition: index },
    );
  });
}
