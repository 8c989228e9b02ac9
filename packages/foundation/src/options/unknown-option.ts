/** Our names for the options of other libraries, and for options that are often put at the wrong level. */
const equivalents = new Map([
  ['brokers', ['kafka.brokers']],
  ['clientId', ['kafka.clientId']],
  ['ssl', ['kafka.ssl']],
  ['sasl', ['kafka.sasl']],
  ['pool', ['postgres']],
  ['retries', ['attempts', 'deliveryTimeoutMs']],
  ['maxRetries', ['attempts', 'deliveryTimeoutMs']],
  ['maxAttempts', ['attempts']],
  ['dlq', ['deadLetterTopic']],
  ['handler', ['handle']],
  ['eachMessage', ['handle']],
  ['eachBatch', ['handleBatch']],
  ['fromBeginning', ['from']],
  ['idempotent', ['idempotence']],
]);

/** A list of this many options is read at a glance, so it is shown instead of a guess. */
const shortList = 4;
/** A shorter name, such as `id`, resembles options that have nothing to do with it. */
const shortestComparedName = 4;

/** Returns a sentence that names the options which the caller probably meant, or else all of them. */
export function adviceForUnknown(name: string, known: readonly string[]): string {
  const likely = known.length <= shortList ? [] : likelyOptions(name, known);
  if (likely.length === 0) return `It has: ${known.join(', ')}.`;
  return `Did you mean ${likely.map((each) => `"${each}"`).join(' or ')}?`;
}

function likelyOptions(name: string, known: readonly string[]): string[] {
  const equivalent = equivalents.get(name)?.find((path) => known.includes(path.split('.')[0]!));
  if (equivalent !== undefined) return [equivalent];
  const given = lettersOf(name);
  if (given.length < shortestComparedName) return [];
  return known.filter((each) => lettersOf(each).startsWith(given) || isOneSlipApart(given, lettersOf(each)));
}

/** Drops case and separators, so that Java's `group.id` equals `groupId`. */
function lettersOf(name: string): string {
  return name.toLowerCase().replaceAll(/[._-]/g, '');
}

/** Whether one wrong, missing or extra letter, or two swapped ones, explain the difference between the names. */
function isOneSlipApart(one: string, other: string): boolean {
  let at = 0;
  while (at < one.length && one[at] === other[at]) at++;
  const matchAfter = (ofOne: number, ofOther: number): boolean => one.slice(at + ofOne) === other.slice(at + ofOther);
  const isSwap = one[at] === other[at + 1] && one[at + 1] === other[at] && matchAfter(2, 2);
  return isSwap || matchAfter(1, 1) || matchAfter(0, 1) || matchAfter(1, 0);
}
