import type { ResolvedOptions } from '../options.ts';
import type { SharedParts } from '../shared-parts.ts';
import type { StoreWatch } from '../store/store-watch.ts';
import type { HandlerTrace } from './handler-trace.ts';

export interface AttemptParts extends SharedParts {
  readonly options: ResolvedOptions;
  readonly storeWatch: StoreWatch;
  readonly trace: HandlerTrace;
}
