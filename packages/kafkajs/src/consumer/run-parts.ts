import type { ConsumerRunConfig, Logger } from 'kafkajs-original';
import type { Instrumentation } from '../events.ts';
import type { ConsumerSettings } from './config.ts';
import type { Connection } from './connection.ts';

/** What all components of a run share. Each extends it by its own. */
export interface RunParts {
  readonly settings: ConsumerSettings;
  readonly config: ConsumerRunConfig;
  /** Whether each subscribed topic is read from its beginning. */
  readonly topics: ReadonlyMap<string, boolean>;
  readonly connection: Connection;
  readonly emitter: Instrumentation;
  readonly logger: Logger;
}
