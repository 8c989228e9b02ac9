/** Compares what a story has seen with what the manual promises for its events. The oracle shares no code with sendonce. */
import { type Case, ever, hasStore } from './dimensions.ts';
import { attempts, type Copy, eventsOf, isWanted, type PlannedEvent, planWaves, retryDelaysMs } from './events.ts';
import { type Deviation, isExcused } from './excuses.ts';
import type { Keyed, Observed } from './observed.ts';

interface Facts {
  readonly given: Case;
  readonly copies: readonly Copy[];
  readonly events: readonly PlannedEvent[];
  readonly seen: Observed;
  readonly allows: (deviation: Deviation) => boolean;
}
type Violations = Iterable<string>;

/** After its first delivery, an event can come again at each of the story's three joins and two closes. */
const maxDeliveries = 6;

/** Returns a line for each broken promise. */
export function violationsOf(given: Case, seen: Observed): string[] {
  const copies = planWaves(given).flat();
  const facts: Facts = { given, copies, events: eventsOf(copies), seen, allows: (each) => isExcused(given, each) };
  const checks = [effects, order, runs, deadLetters, calls, followUps, logs, health, duplicates, hooks, telemetry];
  return checks.flatMap((check) => [...check(facts)]);
}

function* count(subject: string, actual: number, least: number, most = least): Violations {
  if (actual < least || actual > most)
    yield `${subject}: ${actual}, not ${least === most ? least : `${least} to ${most}`}`;
}

const named = <T extends { name: string }>(items: readonly T[], name: string): T[] =>
  items.filter((each) => each.name === name);
const hookCount = (seen: Observed, type: string): number => seen.hooks.filter((each) => each === type).length;

function* effects({ events, seen }: Facts): Violations {
  for (const event of events)
    yield* count(`effects of ${event.name}`, named(seen.effects, event.name).length, Number(isWanted(event)));
  yield* count('effects of conflicts', seen.effects.filter(({ amount }) => amount < 0).length, 0);
}

function* order({ events, seen, allows }: Facts): Violations {
  const mayBeLate = ({ name, course }: PlannedEvent): boolean =>
    (allows('overtaken retries') && ['flaky', 'poison', 'hanging'].includes(course)) ||
    (allows('overtaken dead letters') && named(seen.deadLetters, name).some(({ code }) => code !== 'CONFLICT'));
  const latest = new Map<string, PlannedEvent>();
  for (const name of new Set(seen.effects.map((each) => each.name))) {
    const event = named(events, name)[0]!;
    const scope = `${event.topic} ${event.recordKey}`;
    const previous = latest.get(scope);
    if (previous === undefined || previous.sequence < event.sequence) latest.set(scope, event);
    else if (!mayBeLate(event)) yield `order: ${name} came after ${previous.name}`;
  }
}

function* runs({ events, seen }: Facts): Violations {
  for (const { name, topic, sourceTopic, ageMs } of seen.runs) {
    if (sourceTopic !== named(events, name)[0]!.topic) yield `sourceTopic of ${name}: ${sourceTopic}`;
    const delayMs = retryDelaysMs.find((_, index) => topic === `billing.retry-${index + 1}`);
    if (delayMs !== undefined && ageMs < delayMs) yield `early retry of ${name}: after ${ageMs} ms in ${topic}`;
  }
}

/** Returns how many of the event's records must and may be dead-lettered, and with which error code. */
function deadLettersDue(
  { given, copies, allows }: Facts,
  event: PlannedEvent,
): [least: number, most: number, code: string] {
  const own = copies.filter((copy) => copy.event === event);
  if (event.course === 'invalid') return [own.length, own.length, 'INVALID_VALUE'];
  if (event.course === 'refused') return [own.length, own.length, 'REFUSED'];
  if (event.course === 'poison') {
    const [before, after] = [given.before, given.after].map(
      ({ failure }) => !['holdKeys', 'forever'].includes(failure),
    );
    return [after ? own.length : 0, before || after ? own.length : 0, ''];
  }
  const conflicts = allows('unnoticed conflicts') ? 0 : own.filter(({ kind }) => kind === 'conflict').length;
  return [conflicts, conflicts, 'CONFLICT'];
}

function* deadLetters(facts: Facts): Violations {
  const { events, seen } = facts;
  for (const event of events) {
    const { name } = event;
    const [least, most, code] = deadLettersDue(facts, event);
    const letters = named(seen.deadLetters, name);
    const records = new Set(letters.map(({ offset }) => offset)).size;
    yield* count(`dead-lettered records of ${name}`, records, least, most);
    yield* count(`dead letters of ${name}`, letters.length, records);
    for (const letter of letters) {
      if (letter.topic !== event.topic) yield `parked-topic of ${name}: ${letter.topic}`;
      if (letter.code !== code) yield `parked-error-code of ${name}: "${letter.code}", for ${letter.error}`;
      if (letter.error.includes('secret')) yield `unredacted dead letter: ${letter.error}`;
      if (event.course === 'poison') yield* count(`parked-attempts of ${name}`, letter.attempts, attempts);
    }
  }
}

/** Each wanted event must cause one of the `items`, under an idempotency key of its own. An excuse allows one for each run of the handler. */
function* oneForEachEvent(
  { events, seen }: Facts,
  noun: string,
  items: readonly Keyed[],
  mayRepeat: boolean,
): Violations {
  for (const event of events) {
    const own = named(items, event.name);
    const keys = new Set(own.map(({ idempotencyKey }) => idempotencyKey));
    const wanted = Number(isWanted(event));
    const onePerRun = wanted * named(seen.runs, event.name).length;
    yield* count(`${noun}s of ${event.name}`, own.length, wanted, mayRepeat ? onePerRun : wanted);
    yield* count(`${noun} keys of ${event.name}`, keys.size, wanted);
  }
  for (const sharing of Map.groupBy(items, ({ idempotencyKey }) => idempotencyKey).values()) {
    const names = new Set(sharing.map(({ name }) => name));
    if (names.size > 1) yield `shared ${noun} key: ${[...names].join(', ')}`;
  }
}

function* calls(facts: Facts): Violations {
  const { given, seen, allows } = facts;
  if (!given.before.call) return;
  yield* oneForEachEvent(facts, 'call', seen.calls, allows('repeated requests'));
}

function* followUps(facts: Facts): Violations {
  const { given, seen, allows } = facts;
  if (given.before.publish === 'no') return;
  yield* oneForEachEvent(facts, 'follow-up', seen.followUps, allows('repeated follow-ups'));
  yield* count('cancelled events that were published', named(seen.followUps, 'cancelled').length, 0);
  yield* count('cancels that found nothing', seen.cancels.filter(({ wasPending }) => !wasPending).length, 0);
}

function* logs({ given, seen, allows }: Facts): Violations {
  for (const { level, code, message } of seen.logs) {
    if (message.includes('secret')) yield `unredacted log line: ${message}`;
    const isPlanned =
      /Planned|dead-lettered/.test(message) ||
      (ever(given, 'session', 'timeout') && message.includes('maxTransactionMs'));
    if (level === 'warn' && !isPlanned && !allows(code as Deviation)) yield `warning ${code}: ${message}`;
  }
}

function* health({ seen }: Facts): Violations {
  for (const { isLive, isReady, reasons } of seen.health)
    if (!isLive || !isReady || reasons.length > 0) yield `health: ${JSON.stringify({ isLive, isReady, reasons })}`;
}

function* duplicates({ copies, seen, allows }: Facts): Violations {
  const wanted = copies.filter(({ event }) => isWanted(event));
  const isDuplicate = ({ kind }: Copy) => kind === 'repeat' || (kind === 'conflict' && allows('unnoticed conflicts'));
  const sent = wanted.filter(isDuplicate).length;
  const laterCopies = seen.duplicates.filter(({ position, firstPosition }) => position !== firstPosition);
  const records = new Set(laterCopies.map(({ position }) => position)).size;
  yield* count('duplicate records', records, sent);
  const deliveries = new Set(seen.duplicates.map(({ position, assignment }) => `${position} ${assignment}`)).size;
  yield* count('reports of duplicates', seen.duplicates.length, allows('recounted duplicates') ? deliveries : sent);
}

function* hooks({ seen }: Facts): Violations {
  yield* count('hook message-parked', hookCount(seen, 'message-parked'), seen.deadLetters.length);
  for (const type of ['store-behind', 'messages-missed', 'partitions-lost', 'message-skipped'])
    yield* count(`hook ${type}`, hookCount(seen, type), 0);
}

function* telemetry({ given, seen, allows }: Facts): Violations {
  for (const name of seen.openSpans) yield `open span: ${name}`;
  if (ever(given, 'telemetry', false)) return;
  const expected = {
    dead_letters: seen.deadLetters.length,
    retries: hookCount(seen, 'message-failed'),
    'dedup.messages processed': hasStore(given.before) ? seen.effects.length : 0,
    'dedup.messages duplicate': hookCount(seen, 'message-duplicate'),
  };
  for (const [name, value] of Object.entries(expected)) yield* count(`metric ${name}`, seen.counters[name] ?? 0, value);
  const conflicts = seen.deadLetters.filter(({ code }) => code === 'CONFLICT').length;
  const most = conflicts * (allows('recounted conflicts') ? maxDeliveries : 1);
  yield* count('metric dedup.messages conflict', seen.counters['dedup.messages conflict'] ?? 0, conflicts, most);
}
