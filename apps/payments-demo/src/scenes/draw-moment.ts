import {
  type BrokerView,
  brokerName,
  type Flight,
  numbersOf,
  type Since,
  type StoredBatch,
  type Trace,
} from '@sendonce/explainer/script';
import type { PictureRow } from '../narration/script.ts';

type Mark = PictureRow & { readonly atMs: number };

/** Of a log: as many as the producer state has room for. */
const batchesDrawn = 5;
/** What needs longer than that has not arrived while its sentence stands there. */
const wayMsMax = 2_000;
/** The name of a broker that has no others beside it. */
const onlyBroker = 'broker';

/**
 * The page's stage in letters: the requests, replies and losses from one time to another, and then whatever has changed by it. At the
 * story's beginning that is everything.
 */
export function drawMoment(trace: Trace, fromMs: number, toMs: number): PictureRow[] {
  const marks = [...trace.flights.flatMap((flight) => marksOf(flight, trace)), ...notStoredMarksOf(trace)]
    .filter(({ atMs }) => fromMs <= atMs && atMs < toMs)
    .sort((one, other) => one.atMs - other.atMs)
    .map(({ tone, text }) => ({ tone, text }));
  const wordsOf = (rows: readonly PictureRow[]): string => rows.map(({ text }) => text).join('\n');
  const before = fromMs === 0 ? [] : thingsAt(trace, fromMs - 1).map(wordsOf);
  const changed = thingsAt(trace, toMs - 1).filter((rows) => !before.includes(wordsOf(rows)));
  return [...marks, ...changed.flat()];
}

const at = <T>(list: readonly Since<T>[], ms: number): T => list.findLast(({ atMs }) => atMs <= ms)!.now;

const nameOf = ({ cluster }: Trace, brokerId: number): string =>
  cluster[0]!.now.brokers.length === 1 ? onlyBroker : brokerName(brokerId);

/** A request leaves, and a reply arrives, unless it breaks on its way. */
function marksOf(flight: Flight, trace: Trace): Mark[] {
  const { kind, batch, leavesMs, arrivesMs, breaksMs, says } = flight;
  const broker = nameOf(trace, flight.brokerId);
  if (kind === 'request') {
    const way = `service ── sequence ${numbersOf(batch)} ──`;
    const leaves: Mark = {
      atMs: leavesMs,
      tone: 'way',
      text: arrivesMs - leavesMs > wayMsMax ? `${way} …` : `${way}▶ ${broker}`,
    };
    return breaksMs === null ? [leaves] : [leaves, { atMs: breaksMs, tone: 'trouble', text: `${way}╳` }];
  }
  const replyText = says === undefined || says.kind === 'refused' ? 'error' : `ack, offset ${says.offset}`;
  return breaksMs === null
    ? [{ atMs: arrivesMs, tone: 'way', text: `service ◀── ${replyText} ── ${broker}` }]
    : [{ atMs: breaksMs, tone: 'trouble', text: `         ╳── ${replyText} ── ${broker}` }];
}

/** What a broker says of a batch that it does not store. */
function notStoredMarksOf(trace: Trace): Mark[] {
  return trace.news.flatMap((event): Mark[] => {
    if (event.type !== 'judged' || event.verdict.kind === 'stored') return [];
    const { verdict: result, atMs, brokerId } = event;
    const name = nameOf(trace, brokerId);
    if (result.kind === 'recognised') return [{ atMs, tone: 'notebook', text: `${name}: duplicate, not stored again` }];
    const why = result.expects === null ? 'too old' : `expects ${result.expects}`;
    return [{ atMs, tone: 'trouble', text: `${name}: ${why}` }];
  });
}

/** Everything that stands on the stage at a time, thing by thing. */
function thingsAt(trace: Trace, ms: number): PictureRow[][] {
  const { leader, brokers } = at(trace.cluster, ms);
  const taken = at(trace.ledger, ms).taken - trace.ledger[0]!.now.taken;
  const things = brokers.map((broker) => {
    const isLeader = broker.brokerId === leader;
    const role = brokers.length === 1 || !broker.isUp ? '' : isLeader ? ', leader' : ', follower';
    return drawBroker(broker, `${nameOf(trace, broker.brokerId)}${role}`, isLeader);
  });
  things.unshift([{ tone: 'plain', text: `service: producer ID ${at(trace.service, ms).producerId}` }]);
  if (taken > 0) things.push([{ tone: 'money', text: `€${taken} taken` }]);
  return things;
}

/** Of followers only the producer state: their logs are the leader's. */
function drawBroker({ isUp, log, notebook }: BrokerView, name: string, isLeader: boolean): PictureRow[] {
  if (!isUp) return [{ tone: 'trouble', text: `${name}: down` }];
  const stored = log.filter(({ isMarker }) => !isMarker).slice(-batchesDrawn);
  if (stored.length === 0) return [];
  const states = (notebook ?? []).map(({ producerId, batches }): PictureRow => {
    const sequences = batches.map(({ first, last }) => `#${rangeOf(first, last)}`);
    return { tone: 'notebook', text: `producer state: ${producerId} sent ${sequences.join(', ')}` };
  });
  const rows = [...(isLeader ? drawLog(stored) : []), ...states];
  if (name === onlyBroker) return rows;
  return [{ tone: 'plain', text: name }, ...rows.map(({ tone, text }) => ({ tone, text: `  ${text}` }))];
}

/** Draws a log as a table, with a column for each batch and a labelled row for each kind of number. */
function drawLog(log: readonly StoredBatch[]): PictureRow[] {
  const table: [label: string, cells: string[]][] = [
    ['payment', log.map(({ payments }) => rangeOf(payments[0]!, payments.at(-1)!))],
    ['offset', log.map(({ offset }) => String(offset))],
    ['sequence', log.map(numbersOf)],
  ];
  return table.map(([label, cells], index) => ({
    tone: 'plain',
    text: [index === 0 ? 'log:' : '    ', label.padEnd(8), ...cells.map((cell) => cell.padEnd(5))].join('  ').trimEnd(),
  }));
}

const rangeOf = (first: number, last: number): string => (first === last ? `${first}` : `${first}–${last}`);
