/** Removes the quoted data that only an error's fields reveal, because its wording varies. `masked.ts` has the rules that go by the text. */

import { causesOf, fieldOf, messageOf, printed } from '../errors/thrown.ts';
import { surroundings } from '../surroundings/surroundings.ts';
import { issuesText } from './schema-issues.ts';

/** The SQLSTATE class "data exception". Such an error quotes the value, in the server's language and with its quotation marks. */
const dataException = /^22[\dA-Z]{3}$/;
const quotation = /["«»„“”].*["«»„“”]/s;
/** The default SQLSTATE of `RAISE`, whose text is the application's own. */
const raised = /^P0001$/;
const sqlString = /(?<![\p{L}'])'[^']*(?:''[^']*)*'/gu;
/** The fields of a thrown response or query that hold its data or credentials. */
const contents = new Set([
  'body',
  'config',
  'data',
  'headers',
  'options',
  'parameters',
  'params',
  'req',
  'request',
  'response',
]);
/** The fields that say what has gone wrong in a cause without a message, which may be a row or a request. */
const identifying = ['code', 'status', 'statusCode', 'statusText'];

/** Returns an error's message without the data that it, or a cause whose message it has copied, is known to quote. It never throws. */
export function shownMessageOf(thrown: unknown): string {
  try {
    if (isPlainValue(thrown)) return messageOf(withoutContents(thrown));
    if (!surroundings.masksValues()) return messageOf(thrown);
    return [thrown, ...causesOf(thrown)].reduce((text: string, error) => {
      const message = fieldOf(error, 'message');
      if (typeof message !== 'string' || message === '' || !text.includes(message)) return text;
      return text.split(message).join(withoutData(message, error));
    }, messageOf(thrown));
  } catch {
    return 'an object that cannot be printed';
  }
}

/** Like {@link shownMessageOf}, for a cause. Returns an empty text if the cause has nothing that may be shown. */
export function shownCauseOf(cause: unknown): string {
  if (!isPlainValue(cause)) return shownMessageOf(cause);
  const fields = identifying.map((name) => [name, fieldOf(cause, name)]).filter(([, value]) => value !== undefined);
  return fields.length === 0 ? '' : printed(Object.fromEntries(fields));
}

function isPlainValue(thrown: unknown): thrown is object {
  return typeof thrown === 'object' && thrown !== null && fieldOf(thrown, 'message') === undefined;
}

function withoutContents(thrown: object): object {
  const names = Object.keys(thrown);
  if (!names.some((name) => contents.has(name))) return thrown;
  return Object.fromEntries(names.map((name) => [name, contents.has(name) ? '***' : fieldOf(thrown, name)]));
}

function withoutData(message: string, error: unknown): string {
  // Zod's message is a JSON document, which may have the values.
  const issues = fieldOf(error, 'issues');
  if (message.startsWith('[') && Array.isArray(issues)) return issuesText(issues);
  // Stripe passes on its API's text, which ends with the value.
  if (fieldOf(error, 'rawType') === 'invalid_request_error') return message.replace(/: .*/s, ': ***');
  // Sequelize keeps the driver's error in `original`.
  const driverError = fieldOf(error, 'original') ?? error;
  const state = fieldOf(driverError, 'severity') === undefined ? undefined : fieldOf(driverError, 'code');
  // Drizzle and Knex quote the statement, into which raw SQL may have put values.
  const quotesSql = typeof state === 'string' ? !raised.test(state) : message.startsWith('Failed query: ');
  const text = quotesSql ? message.replace(sqlString, "'***'") : message;
  if (typeof state !== 'string' || !dataException.test(state)) return text;
  // Knex puts the statement, with its quoted names, before the server's text.
  const start = /^(?:select|insert|update|delete|with) .*? - /is.exec(text)?.[0] ?? '';
  return start + text.slice(start.length).replace(quotation, '"***"');
}
