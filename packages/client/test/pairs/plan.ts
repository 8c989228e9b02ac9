/**
 * Chooses the rows that run. There are billions, but most faults need only two options to meet, and one row holds 210 pairs. So the plan
 * takes a pair that no row has yet, completes it at random several times, and keeps the row with the most new pairs, until none is left.
 */
import { seededRandom } from '@sendonce/test-services';
import {
  type Case,
  type Dimension,
  dimensions,
  exercises,
  hasStore,
  isAllowed,
  names,
  plainest,
  type Row,
} from './dimensions.ts';
import { pick, type Random, shuffled } from './random.ts';

/** More candidates make the plan shorter, and slower to compute. */
const candidatesPerRow = 30;

const twoOf = <T>(items: readonly T[]): [T, T][] =>
  items.flatMap((one, index) => items.slice(index + 1).map((other): [T, T] => [one, other]));
const namePairs = twoOf(names);
const labelOf = (part: Partial<Row>, [one, other]: [Dimension, Dimension]): string =>
  `${one}=${part[one]} ${other}=${part[other]}`;
const choicesOf = (name: Dimension): Partial<Row>[] => dimensions[name].map((value) => ({ [name]: value }));

/** Fills the other dimensions at random. Returns `null` if the values drawn leave none for some dimension. */
function complete(pair: Partial<Row>, random: Random): Row | null {
  const [one, other] = Object.keys(pair) as [Dimension, Dimension];
  const row = { ...pair };
  for (const name of shuffled(random, names).filter((name) => !(name in pair))) {
    const fits = shuffled(random, choicesOf(name)).some(
      (each) => isAllowed(Object.assign(row, each)) && exercises(row, one, other),
    );
    if (!fits) return null;
  }
  return row as Row;
}

function coveringRows(random: Random): Row[] {
  const uncovered = new Map<string, Partial<Row>>();
  for (const [one, other] of namePairs) {
    const pairs = choicesOf(one).flatMap((first) => choicesOf(other).map((second) => ({ ...first, ...second })));
    for (const pair of pairs.filter(isAllowed)) uncovered.set(labelOf(pair, [one, other]), pair);
  }
  const newPairsOf = (row: Row) =>
    namePairs
      .filter((each) => uncovered.has(labelOf(row, each)) && exercises(row, ...each))
      .map((each) => labelOf(row, each));
  const rows: Row[] = [];
  for (const [label, pair] of uncovered) {
    const [best] = Array.from({ length: candidatesPerRow }, () => complete(pair, random))
      .filter((row) => row !== null)
      .map((row) => ({ row, labels: newPairsOf(row) }))
      .sort((a, b) => b.labels.length - a.labels.length);
    if (best === undefined)
      throw new Error(`No allowed row was found for ${label}. If there is none, exclude the pair.`);
    for (const each of best.labels) uncovered.delete(each);
    rows.push(best.row);
  }
  return rows;
}

const casesOf = (rows: readonly Row[], seed: number): Case[] =>
  rows.map((row, index) => ({ before: row, after: row, seed: seed * 1_000 + index }));

/** Returns cases in which every allowed pair of values occurs. */
export const pairCases = (seed: number): Case[] => casesOf(coveringRows(seededRandom(seed)), seed);

type Change = [from: Partial<Row>, to: Partial<Row>];
const bothWays = ([from, to]: Change): Change[] => [
  [from, to],
  [to, from],
];

/** The changes that need only a rolling deploy. */
const changes: readonly Change[] = [
  ...twoOf(choicesOf('delivery')).flatMap(bothWays),
  ...bothWays([{ failure: 'attempts' }, { failure: 'holdKeys' }]),
  ...bothWays([{ protocol: 'classic' }, { protocol: 'consumer' }]),
  ...bothWays([{ format: 'decode' }, { format: 'typed' }]),
  ...bothWays([{ telemetry: false }, { telemetry: true }]),
  ...bothWays([{ topics: 'two' }, { topics: 'pattern' }]),
  [{ format: 'raw' }, { format: 'typed' }],
  [{ failure: 'attempts' }, { failure: 'retryTopics' }],
  [{ failure: 'holdKeys' }, { failure: 'retryTopics' }],
  [{ failure: 'forever' }, { failure: 'holdKeys' }],
  [{ rulesIn: 'consume' }, { rulesIn: 'topic' }],
  [{ isStatic: false }, { isStatic: true }],
];

/** An old instance's pattern would read a new retry or dead-letter topic as an ordinary one. The manual says to narrow it first. */
const addsMatchingTopic = (before: Row, after: Row): boolean =>
  before.topics === 'pattern' &&
  before.failure !== after.failure &&
  (before.failure === 'forever' || after.failure === 'retryTopics');

/** Returns a case for each change, in a service that has a store and otherwise random options. */
export function deployCases(seed: number): Case[] {
  const random = seededRandom(seed);
  const rows = coveringRows(random).filter(hasStore);
  return changes.map(([from, to], index) => {
    const cases = rows.map((row) => ({ before: { ...row, ...from }, after: { ...row, ...to } }));
    const allowed = cases.filter(
      ({ before, after }) => isAllowed(before) && isAllowed(after) && !addsMatchingTopic(before, after),
    );
    return { ...pick(random, allowed), seed: seed * 1_000 + index };
  });
}

const quickRows: readonly Partial<Row>[] = [
  { call: true, publish: 'delayed', format: 'typed', topics: 'two', write: 'inner', telemetry: true },
  { delivery: 'concurrent', failure: 'holdKeys', write: 'joined', key: 'position', publish: 'service', pause: true },
  { delivery: 'shared', failure: 'forever', format: 'codec', others: 'skippedType', write: 'autosave' },
  { store: 'redis', failure: 'retryTopics', call: true, publish: 'copiedHeaders', tenant: 'header', topics: 'pattern' },
  { store: 'none', delivery: 'batch', failure: 'policy', publish: 'context', sender: 'transactions' },
];

/** The cases that CI runs. They have each kind of delivery and each failure policy. */
export const quickCases: readonly Case[] = casesOf(
  quickRows.map((row) => ({ ...plainest, ...row })),
  0,
);
