import type { LabTimes } from './lab-cluster.ts';

/** What a control needs: where it is missing, the button says so. */
export type Need = 'network' | 'brokers' | 'consumers';

interface Control {
  readonly action: string;
  readonly label: string;
  readonly needs: Need | null;
  /** What to expect, for who asks. */
  readonly expect: (times: LabTimes, hasGuards: boolean) => string;
}

const seconds = (ms: number): string => `${Number((ms / 1_000).toFixed(1))} s`;

/** How late a reply may be without being given up. */
export function lateMs(requestTimeoutMs: number): number {
  return Math.round(requestTimeoutMs / 2);
}

/** In the order of the page, which begins with what is most worth a try. */
export const controls = [
  {
    action: 'pay-one',
    label: 'Pay',
    needs: null,
    expect: () => 'A payment leaves, is stored, and is taken.',
  },
  {
    action: 'guards',
    label: 'Guards',
    needs: 'consumers',
    expect: () => 'The outbox and the keys. Without them, a crash loses a payment, or charges it twice.',
  },
  {
    action: 'crash-consumer',
    label: 'Crash the ledger',
    needs: 'consumers',
    expect: ({ outageMs }) =>
      `It dies just after it took the money. After ${seconds(outageMs / 2)} it reads that payment again.`,
  },
  {
    action: 'crash-producer',
    label: 'Crash the service',
    needs: 'network',
    expect: (_, hasGuards) =>
      `It dies after it accepted a payment, before a broker has it. ${hasGuards ? 'The outbox sends it afterwards.' : 'Nothing sends it afterwards.'}`,
  },
  {
    action: 'resend',
    label: 'Pay the same again',
    needs: null,
    expect: (_, hasGuards) =>
      hasGuards
        ? 'The last payment, or a new one, is stored a second time. The ledger knows it, and takes it once.'
        : 'The last payment is sent again. If it was lost, it arrives now. If not, it is charged again.',
  },
  {
    action: 'lose-reply',
    label: 'Lose an acknowledgement',
    needs: 'network',
    expect: ({ requestTimeoutMs }) =>
      `A payment is stored, but its acknowledgement is lost. After ${seconds(requestTimeoutMs)} it is sent again.`,
  },
  {
    action: 'kill-leader',
    label: 'Kill the leader',
    needs: 'brokers',
    expect: ({ outageMs }) =>
      `It stores a payment, and dies before it acknowledges it. Another becomes leader. After ${seconds(outageMs)} it is back.`,
  },
  {
    action: 'stream',
    label: 'Pay endlessly',
    needs: null,
    expect: () => 'Ten payments a second, until you stop it, or for five minutes. Break something meanwhile.',
  },
  {
    action: 'lose-request',
    label: 'Lose a payment',
    needs: 'network',
    expect: () => 'Four leave, and the second gets lost. Those behind it must wait, so that their order holds.',
  },
  {
    action: 'freeze-leader',
    label: 'Freeze the leader',
    needs: 'brokers',
    expect: ({ outageMs }) =>
      `It says nothing for ${seconds(outageMs)}. Another becomes leader. Then it wakes up, with old payments still waiting.`,
  },
  {
    action: 'pay-hundred',
    label: 'Pay a hundred times',
    needs: null,
    expect: () => 'They leave together in a few batches. Each payment has its own sequence number.',
  },
  {
    action: 'delay',
    label: 'Delay acknowledgements',
    needs: 'network',
    expect: ({ requestTimeoutMs }) =>
      `Seven payments, and acknowledgements that are ${seconds(lateMs(requestTimeoutMs))} late. Late is not lost: nothing is sent again.`,
  },
  {
    action: 'restart-producer',
    label: 'Restart the service',
    needs: null,
    expect: () => 'It starts again, and counts its payments from 0.',
  },
  {
    action: 'outlast-timeout',
    label: 'Freeze all brokers',
    needs: 'brokers',
    expect: ({ deliveryTimeoutMs }, hasGuards) =>
      `For ${seconds(deliveryTimeoutMs)}, longer than a send may take. Nobody knows whether it is stored, ${hasGuards ? 'so the outbox' : 'and nothing'} resends it.`,
  },
] as const satisfies readonly Control[];

export type ControlAction = (typeof controls)[number]['action'];

/** Why a control can't work where its need is missing. */
export const withoutNeed: Readonly<Record<Need, string>> = {
  network: 'Not on this Kafka: try npm run demo:web.',
  brokers: 'Not on this Kafka: try npm run demo:web.',
  consumers: 'Not here: the ledger runs in another process.',
};
