import { checkHeaders, type ProducerRecord } from '../record/record.ts';
import { hookNames, type ProducerHooks, type ProducerInfo, type RecordWatch } from './hooks.ts';
import { callAll, joinWatches } from './join-watches.ts';

type AnyHook = (...args: never[]) => unknown;

/**
 * Combines several sets of hooks, called in the given order: `hooks: combineHooks(telemetry.producerHooks, channelHooks())`.
 *
 * Each is called even if another throws. Headers accumulate: a later `onRecord` sees the headers that an earlier one set.
 */
export function combineHooks(...all: readonly ProducerHooks[]): ProducerHooks {
  const combined: Partial<Record<keyof ProducerHooks, AnyHook>> = {};
  for (const name of hookNames) {
    const present = all.filter((hooks) => hooks[name] !== undefined);
    if (present.length === 0) continue;
    combined[name] =
      name === 'onRecord'
        ? (record: ProducerRecord, producer: ProducerInfo) => watchByAll(present, record, producer)
        : (...args: never[]) => callAll(present.map((hooks) => () => (hooks[name] as AnyHook)(...args)));
  }
  return combined as ProducerHooks;
}

function watchByAll(
  all: readonly ProducerHooks[],
  record: ProducerRecord,
  producer: ProducerInfo,
): RecordWatch | undefined {
  const watches: RecordWatch[] = [];
  let { headers } = record;
  for (const hooks of all) {
    try {
      const seen = headers === record.headers ? record : { ...record, headers };
      const watch = hooks.onRecord!(seen, producer);
      if (watch === undefined) continue;
      watches.push(watch);
      if (watch.headers !== undefined) checkHeaders(watch.headers);
      headers = watch.headers ?? headers;
    } catch (error) {
      // The other watches must still be notified, so the error is deferred until the record completes.
      watches.push({
        onSettled: () => {
          throw error;
        },
      });
    }
  }
  return joinWatches(watches, headers === record.headers ? undefined : headers);
}
