import type { LiveDetails, LiveState } from '@sendonce/explainer/live';
import type { BrokerView, PartitionView, Snapshot } from '../lab/snapshot.ts';
import { rangeText } from '../lab/words.ts';

type Trace = LiveState['trace'];

const entriesShown = 12;

/** The history opens from the service, the audit from the ledger, and a log from its broker. */
export function liveState(snapshot: Snapshot, trace: Trace): LiveState {
  const { audit, brokers, consumers, controls, partitions, entries } = snapshot;
  const details: Record<string, LiveDetails> = {
    path: {
      title: 'The path of a payment',
      text: '',
      rows: [
        ['accepted', audit.accepted],
        ['in the outbox', audit.inOutbox],
        ['in Kafka', audit.stored],
        ['duplicates suppressed', (audit.caughtByBroker ?? 0) + audit.caughtByKey + audit.readAgain],
        ['charged', audit.charged],
        ['booked', audit.applied],
        ['emailed', audit.emailed],
      ].map((cells) => cells.map(String)),
    },
    service: {
      title: 'What happened',
      text: 'Newest first.',
      rows: entries
        .slice(-entriesShown)
        .reverse()
        .map((parts) => [parts.join(' → ')]),
    },
    ledger: {
      title: 'The books',
      text: audit.summary,
      rows: [
        ['payments accepted', String(audit.accepted)],
        ['records in the log', String(audit.stored)],
        ...counted('retries that the broker suppressed', audit.caughtByBroker),
        ...counted('duplicate records that the ledger suppressed', audit.caughtByKey),
        ...counted('redeliveries that the ledger suppressed', audit.readAgain),
        ['cards charged', String(audit.charged)],
        ['payments applied', String(audit.applied)],
        ['emails sent', String(audit.emailed)],
        ...consumers.map(({ name, state, behind }) => [
          `the ${name} consumer`,
          `${state}, ${behind === 0 ? 'has read everything' : `${behind} behind`}`,
        ]),
      ],
    },
  };
  const [log] = partitions;
  for (const [index, broker] of brokers.entries()) details[`broker ${index + 1}`] = detailsOfBroker(broker, log);
  // One thing on the stage stands for a cluster that somebody else runs.
  if (brokers.length === 0) details['broker 1'] = detailsOfCluster(log);
  return { trace, controls, details };
}

/** What did not happen, or nobody here can know, needs no words. */
const counted = (what: string, times: number | null): string[][] => (times ? [[what, String(times)]] : []);

function detailsOfBroker({ broker, state }: BrokerView, log: PartitionView | undefined): LiveDetails {
  const isLeader = log?.leader === broker;
  const role = isLeader ? 'It leads' : log?.behind.includes(broker) ? 'It follows, and is behind' : 'It follows';
  const text = log?.leader == null ? `It is ${state}. Nobody is known to lead.` : `${role}, and is ${state}.`;
  const producerState = (isLeader ? (log.producerState ?? []) : []).map(({ producerId, epoch, sequences }) => [
    'last sequences',
    sequences.map(rangeText).join(', '),
    `of producer ${producerId}, epoch ${epoch}`,
  ]);
  return { title: `Broker ${broker}`, text, rows: [...producerState, ...rowsOf(log)] };
}

function detailsOfCluster(log: PartitionView | undefined): LiveDetails {
  const text =
    log?.leader == null
      ? 'All its brokers are one thing here. It was sent no payment yet.'
      : `All its brokers are one thing here. Broker ${log.leader} leads, and has stored these:`;
  return { title: 'Your Kafka', text, rows: rowsOf(log) };
}

/** The newest batches first. */
function rowsOf(log: PartitionView | undefined): string[][] {
  return (log?.batches ?? [])
    .toReversed()
    .map(({ offsets, numbers }) => [
      `offset ${rangeText(offsets)}`,
      numbers === null ? '' : `sequence ${rangeText(numbers.sequence)}`,
      numbers === null ? '' : `of producer ${numbers.producerId}, epoch ${numbers.epoch}`,
    ]);
}
