import { parsedJson } from '../decode/decode-function.ts';
import { fieldNameOf, longNumbersIn, roundedIn } from '../decode/long-numbers.ts';
import { type DecodedMessage, handledValueOf } from '../model/message.ts';
import type { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Step } from './delivery.ts';

/** The keys of a map count as fields, so there may be any number. */
const warningsMax = 100;

/** Warns once for each field in which a handler gets a rounded number, whether from a schema or from a function's own `JSON.parse`. */
export function roundingCheck(next: Step, options: ResolvedOptions, observer: Observer): Step {
  if (options.decode === undefined) return next;
  const reported = new Set<string>();
  return (delivery) => {
    for (const message of delivery.messages) {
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
    return next(delivery);
  };
}

function roundedFieldsOf(message: DecodedMessage): string[] {
  const { value } = message;
  // The zero bytes are those of UTF-16.
  if (!Buffer.isBuffer(value) || !/(?:[\d.]\0?){16}/.test(value.toString('latin1'))) return [];
  try {
    const numbers = longNumbersIn(parsedJson(value).text);
    return numbers.length === 0 ? [] : roundedIn(handledValueOf(message), numbers).map(fieldNameOf);
  } catch {
    // The value is in another format.
    return [];
  }
}
