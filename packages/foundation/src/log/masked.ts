/**
 * Libraries quote the data that they were given in their errors: a query's parameters, a row, a rejected value, a request's URL. This file
 * knows their wording, so it also finds a quote that an application has copied into an error of its own. The cause stays readable.
 *
 * A text is masked again each time that it is quoted, so no rule may match its own result. Texts can be as large as an event, so a rule
 * either has a bound, or consumes all that it has scanned.
 */

import { surroundings } from '../surroundings/surroundings.ts';
import { withoutCredentials } from './credentials.ts';

type Rule = readonly [pattern: RegExp, replacement: string];

/** Libraries do not escape the quotation marks in a value, so it ends at the last one, or with a text that was cut. */
const quoted = String.raw`(?:"(?!\*{3}")(?:.*"|.*)|'(?!\*{3}')(?:.*'|.*))`;
const number = String.raw`-?\d(?:[\w.:+-]*\w)?`;

/** Masks the value in quotation marks that follows `lead`. The marks stay, since they show that it was a string. */
const stringAfter = (lead: RegExp): Rule => [new RegExp(`(${lead.source})${quoted}`, 'gs'), '$1"***"'];
const valueAfter = (lead: RegExp): Rule[] => [
  stringAfter(lead),
  [new RegExp(`(${lead.source})${number}`, 'g'), '$1***'],
];
const lineAfter = (lead: RegExp): Rule => [new RegExp(String.raw`(${lead.source})(?!\*{3}).*`, 'g'), '$1***'];
const allFrom = (start: RegExp): Rule => [new RegExp(`${start.source}.*`, 's'), ''];

const javascript: Rule[] = [
  // `JSON.parse` quotes up to 20 characters, which is enough for a card number. The quote may have been escaped or partly redacted since.
  [/(Unexpected token '.{1,10}?', )(?:\.{3})?\\*".{0,200}?(?= is not valid JSON)/gs, '$1***'],
  [/(Cannot convert )(?!\*{3} )(?:(?!Cannot convert ).){1,2000}?(?= to a BigInt)/gs, '$1***'],
  [/(The number )\S{1,30}(?= cannot be converted to a BigInt)/g, '$1***'],
  ...valueAfter(/Cannot create property '[^']{0,200}' on \w+ /),
  lineAfter(/Invalid (?:time zone specified|currency code ?|language tag): /),
  allFrom(/(?<=Expected values to be (?:strictly |loosely )(?:deep-)?equal):\n/),
  // decimal.js, which Prisma uses too
  lineAfter(/\[DecimalError\] Invalid argument: /),
  lineAfter(/Cannot use 'in' operator to search for '[^']{0,200}' in /),
];

const databases: Rule[] = [
  // Drizzle, TypeORM and MikroORM end their messages with the parameters, criteria, row or entity.
  allFrom(/\nparams: /),
  // An application may print such an error as JSON.
  [/("(?:params|parameters|bindings)": ?)\[(?:.*\]|.*)/s, '$1"***"'],
  allFrom(/(?<=Could not find any entity of type "[^"]{1,200}") matching: /),
  allFrom(/\n - detail: /),
  allFrom(/(?<=' found)\nentity: /),
  allFrom(/(?<=\w not found) \((?:[{[] |'|\d+\))/),
  lineAfter(/Trying to set \S{1,200} of type '[^']{1,50}' to /),
  // Prisma prints the arguments between its first and its last paragraph.
  [/(\(\)` invocation(?::| in\n.{1,1000}))\n\n(?:[\s\S]*\n\n)?\n?/, '$1 '],
  ...valueAfter(/Unable to fit integer value /),
  // Postgres
  stringAfter(
    /(?:invalid input (?:syntax|value) for [^:"]{1,100}|malformed \w+ literal|out of range|syntax error in \w+): /,
  ),
  [/(at or near )"(?:E?'|\d)(?:.*"|.*)/gs, '$1"***"'],
  // Postgres and Sequelize put the value first.
  [/(?<![\\\w])"[^"\\]*(?:\\.[^"\\]*)*"(?= is (?:out of range for|not a valid) )/gs, '"***"'],
  [/(?<![\w.])\d[\d.]*(?= is not a valid )/g, '***'],
];

const schemas: Rule[] = [
  // Valibot, Zod 3, Superstruct and Node
  ...valueAfter(/Invalid [\w -]{1,30}: (?:Expected (?:(?!Expected ).){1,2000}? but r|R)eceived /),
  ...valueAfter(/Invalid enum value\. Expected (?:(?!Expected ).){1,2000}?, received /),
  ...valueAfter(/, but received: /),
  ...valueAfter(/\. Received(?: type \w+)? \(?/),
  // ArkType 2
  ...valueAfter(/ \(was /),
  // Joi, Yup, Effect and Avro
  stringAfter(/" with value /),
  lineAfter(/but the final value was: /),
  lineAfter(/Expected (?:(?!Expected ).){1,300}?, actual /),
  lineAfter(/\binvalid (?:"\w+"|[{[]\S{1,1000}?[}\]]): /),
];

const requests: Rule[] = [lineAfter(/Failed to parse URL from /), stringAfter(/\bHeaders\.\w+: /)];

const rules = [...javascript, ...databases, ...schemas, ...requests];

/**
 * Masks the credentials and the data that libraries quote in their errors. Call it before shortening, which could cut a pattern. Under
 * `sendonce dev` the data stays, since it is made up, and often shows the cause.
 *
 * @limit Telemetry: An error's text keeps a value that your own code has put there, as does a provider's or library's wording that sendonce does
 * not know. Nothing tells such a value from the cause. Remove it with `redact`.
 */
export function masked(text: string): string {
  if (!surroundings.masksValues()) return withoutCredentials(text);
  // Values come first, because a credential's pattern could remove the quotation mark that ends one.
  return withoutCredentials(rules.reduce(withRule, text));
}

/** Few rules match a text, and `search` finds that out in a quarter of the time that `replace` takes. */
function withRule(text: string, [pattern, replacement]: Rule): string {
  return text.search(pattern) < 0 ? text : text.replace(pattern, replacement);
}
