import { jsonTextOf, parsedJson } from '../decode/decode-function.ts';
import { fieldNameOf, longNumbersIn, mayHaveRounded, roundedIn } from '../decode/long-numbers.ts';
import { type DecodedMessage, handledValueOf } from '../model/message.ts';
import type { Observer } from '../observe/observer.ts';

/** The most fields that are warned about. The keys of a map count as fields, so their number has no other bound. */
const warningsMax = 100;
/** A number with fewer digits than this is never rounded as a JavaScript number. */
const runLength = 16;
/** The optional zero bytes let this match UTF-16 too. */
const digitRun = new RegExp(`(?:[\\d.]\\0?){${runLength}}`);

/** Warns once for each field in which the handler gets a rounded number, whether a schema or a decoder's own `JSON.parse` rounded it. */
export function roundingCheck(observer: Observer): (messages: readonly DecodedMessage[]) => void {
  const reported = new Set<string>();
  return (messages) => {
    for (const message of messages) {
      const { topic, sourceTopic = topic, partition, offset } = message;
      for (const field of roundedFieldsOf(message)) {
        const where = `${field === '' ? 'The value' : `The field "${field}"`} of topic "${sourceTopic}"`;
        if (reported.has(where) || reported.size === warningsMax) continue;
        reported.add(where);
        observer.warn(
          `${where} has more digits than a number holds, and the handler gets it rounded. Decode it with a schema that takes a bigint or text, such as z.coerce.bigint().`,
          'SENDONCE_NUMBER_ROUNDED',
          { topic, partition, offset },
        );
      }
    }
  };
}

function roundedFieldsOf(message: DecodedMessage): string[] {
  const { value } = message;
  if (!Buffer.isBuffer(value) || !hasDigitRun(value)) return [];
  try {
    const decoded = handledValueOf(message);
    if (!mayHaveRounded(decoded, jsonTextOf(value))) return [];
    return roundedIn(decoded, longNumbersIn(parsedJson(value).text)).map(fieldNameOf);
  } catch {
    // The value is not JSON, so there is nothing to check.
    return [];
  }
}

/**
 * Whether the value has 16 digits or dots in a row. Most values have none, and are spared the parsing. The loop also spares them the
 * conversion to text: it tests each window of 16 bytes from its end, and so skips most bytes.
 */
function hasDigitRun(bytes: Buffer): boolean {
  for (let start = 0; start + runLength <= bytes.length;) {
    let at = start + runLength - 1;
    while (at >= start && canBeInRun(bytes[at]!)) at--;
    if (at < start) return digitRun.test(bytes.toString('latin1'));
    start = at + 1;
  }
  return false;
}

function canBeInRun(byte: number): boolean {
  return (byte >= 0x30 && byte <= 0x39) || byte === 0x2e || byte === 0;
}
