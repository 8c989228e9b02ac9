import { until as poll } from '@sendonce/test-services/until';

export interface SteadyRun {
  /** The serial numbers that have been acknowledged so far. */
  readonly acknowledged: readonly number[];
  /** Sends no more, and resolves when everything is settled. */
  end(): Promise<{ readonly acknowledged: readonly number[]; readonly failures: readonly Error[] }>;
}

const failuresMax = 100;

/** Sends serial numbers one at a time, until `end` is called or `failuresMax` sends have failed. */
export function sendSteadily(send: (serial: number) => Promise<unknown>): SteadyRun {
  const acknowledged: number[] = [];
  const failures: Error[] = [];
  let isOver = false;
  const done = (async () => {
    for (let serial = 0; !isOver && failures.length < failuresMax; serial++) {
      try {
        await send(serial);
        acknowledged.push(serial);
      } catch (error) {
        failures.push(error as Error);
      }
    }
  })();
  const end = async () => {
    isOver = true;
    await done;
    return { acknowledged, failures };
  };
  return { acknowledged, end };
}

/** Polls `isTrue`, and fails after `timeoutMs`. */
export async function until(what: string, isTrue: () => boolean | Promise<boolean>, timeoutMs = 20_000): Promise<void> {
  await poll(isTrue, { what, timeoutMs, failsOnError: true });
}
