import { readSource, reportedSource } from '../job/message-reader.ts';
import { callHook } from '../model/hooks.ts';
import { reasonWithCodesOf, warn } from '../model/logger.ts';
import type { Settings } from '../options.ts';
import type { AdapterReports } from './kafkajs.ts';

/** Builds the callbacks through which the KafkaJS adapters call a deduplicator's hooks and log its warnings. */
export function adapterReports(settings: Settings, watch: AdapterReports['watch']): AdapterReports {
  const { namespace, hooks } = settings;
  return {
    watch,
    warn: ({ message }) => warn(settings, 'SENDONCE_SHARED_NAMESPACE', message),
    onBlocked({ at, message, outcome: { status }, error, deliveries, retryInMs }) {
      const source = reportedSource(readSource(message, at));
      callHook(hooks, hooks.onPartitionBlocked, () => ({ namespace, source, status, error, deliveries, retryInMs }));
      warn(
        settings,
        'SENDONCE_PARTITION_BLOCKED',
        `${namespace}: ${at.topic}-${at.partition} is blocked at offset ${source.offset} (${status}, delivery ${deliveries}): ${reasonWithCodesOf(error)}. Retrying in ${retryInMs / 1_000} s; use onUncommittable to dead-letter or skip the message`,
        { ...source, err: error },
      );
    },
  };
}
