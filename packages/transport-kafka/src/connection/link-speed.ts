import { type Runtime, scheduleLastCall, TransportError } from '@sendonce/foundation';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';
import { paddedRequest } from '../protocol/api-versions.ts';
import type { Connection } from './connection.ts';
import { request } from './handshake.ts';

// The operating system accepts megabytes at once, so nothing shows whether a large, silent request is still crossing a narrow link.
// The probe connection therefore sends a sample. If a quarter of the request's size crosses in an eighth of the silence, the request
// has had twice the time that it needs. Otherwise it may not have arrived yet.

const shareOfSize = 1 / 4;
const shareOfSilence = 1 / 8;
/** A smaller request crosses even a link of 100 kbit/s before it counts as silent. */
const largeBytes = 32 * 1024;

/** The silent request may still be on its way. */
export class NarrowLinkError extends TransportError {
  constructor() {
    super('The link to the broker is too narrow to tell whether a request is lost.', {
      sent: 'no',
      code: 'REQUEST_TIMEOUT',
    });
  }
}

export interface SpeedCheck {
  readonly clock: Runtime;
  readonly signal: AbortSignal;
  readonly requestBytes: number;
  readonly silenceMs: number;
  /** How long the probe took to open. The sample gets that time too, for the link's latency. */
  readonly setupMs: number;
}

/** Resolves if the silent request has had time to arrive. Otherwise it closes the probe and rejects. */
export async function checkLinkSpeed(
  probe: Connection,
  { clock, signal, requestBytes, silenceMs, setupMs }: SpeedCheck,
): Promise<void> {
  if (requestBytes < largeBytes) return;
  const cancelTimer = scheduleLastCall(clock, setupMs + shareOfSilence * silenceMs, () =>
    probe.close(new NarrowLinkError()),
  );
  const onAbort = (): void => probe.close(signal.reason as TransportError);
  signal.addEventListener('abort', onAbort);
  try {
    await request(probe, paddedRequest(Math.ceil(shareOfSize * requestBytes)));
  } catch (error) {
    // A broker without ApiVersions v3 cannot be sent a sample.
    if (!(error instanceof ProtocolError)) throw error;
  } finally {
    cancelTimer();
    signal.removeEventListener('abort', onAbort);
  }
}
