import type { Figures } from './load.ts';

const seconds = 2;
/** V8 optimizes code by how often it has run, so a lone caller, who sends few records a second, needs longer. */
const sendsOfOneCaller = 12_000;
/** This ends the warm-up if the brokers are slow or distant. */
const secondsMax = 20;

/** Runs a client until it is warm. `runSecond` applies the load for one second. */
export async function warmUp(runSecond: () => Promise<Figures>, hasOneCaller: boolean): Promise<void> {
  let sendsLeft = hasOneCaller ? sendsOfOneCaller : 0;
  for (let passed = 0; passed < (sendsLeft > 0 ? secondsMax : seconds); passed++)
    sendsLeft -= (await runSecond()).recordsPerSecond;
}
