import { resolveOptions as consumerOptions } from '../../packages/consumer/src/options.ts';
import { memoryStore } from '../../packages/consumer-dedup/src/index.ts';
import { resolveOptions as dedupOptions } from '../../packages/consumer-dedup/src/options.ts';
import { counters, gauges, histograms } from '../../packages/otel/src/metrics/catalogue.ts';
import { resolveOptions as telemetryOptions } from '../../packages/otel/src/options.ts';
import { resolveOptions as producerOptions } from '../../packages/producer-core/src/options.ts';
import { resolveOptions as transportOptions } from '../../packages/transport-kafka/src/options.ts';
import { createMemoryCluster } from '../../packages/transport-memory/src/index.ts';
import type { Defaults } from './declarations.ts';
import { type Cells, code, type Inventory } from './tables.ts';

/** Runs the packages' option readers. Nothing is connected. */
export function readDefaults(): Defaults {
  const transport = createMemoryCluster().transport();
  const producer = producerOptions({ transport });
  return {
    'producer-core/ProducerOptions': producer,
    'producer-core/TransactionalProducerOptions': producer,
    'transport-kafka/KafkaTransportOptions': transportOptions({ brokers: 'localhost' }),
    'consumer/ConsumerOptions': consumerOptions({ transport, groupId: 'group', topics: 'topic', handle: () => {} }),
    'consumer-dedup/DeduplicatorOptions': dedupOptions({ store: memoryStore(), namespace: 'namespace' }),
    // The default of attributeNames depends on the environment.
    'otel/TelemetryOptions': { ...telemetryOptions({}), attributeNames: undefined },
  };
}

interface Metric {
  readonly name: string;
  readonly unit: string;
  readonly description: string;
  readonly labels?: readonly string[];
}

function metricCells({ unit, description, labels }: Metric): Cells {
  const cells = { Unit: unit, Meaning: description };
  return labels === undefined ? cells : { ...cells, Attributes: labels.map(code).join(', ') || 'none' };
}

export function catalogueMetrics(): Inventory {
  return new Map(
    Object.entries<Record<string, Metric>>({ counters, histograms, gauges }).map(([kind, metrics]) => [
      `otel/${kind}`,
      new Map(Object.values(metrics).map((metric) => [metric.name, metricCells(metric)])),
    ]),
  );
}
