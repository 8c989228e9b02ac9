// The text that options accept, in all packages:
// - Numbers: `'5000'`, `'60_000'`, `'1e3'`. Refused: `'30,000'`, `'30.000'`, `'30s'`.
// - Flags: `'true'`, `'false'`, `'1'`, `'0'`. Refused: `'yes'`.
// - Choices: any letter case.
// - `acks`: also -1, 1 and 0.
// - `brokers`: an array, a JSON array, or text separated by commas or spaces; the default port is 9092. Refused:
//   semicolons, credentials, `http://`, IPv6 without brackets.
// - `topics`, `unencryptedCredentialsTo`: comma-separated text.
// - `from`: ISO 8601 with a time zone. Refused: a time without a zone.
// - `ca`, `cert`, `key`, `crl`: PEM with literal `\n` or spaces. Refused: file names, Base64.

/** Values as environment files hold them. Each function converts what has one meaning and returns everything else unchanged. */

/** Removes white space, and the quotes that `docker --env-file` and similar loaders leave around a value. */
export function unquoted(text: string): string {
  const trimmed = text.trim();
  return /^("[^"]*"|'[^']*')$/.test(trimmed) ? trimmed.slice(1, -1).trim() : trimmed;
}

const numeral = /^[+-]?(\d+(_\d{3})*(\.\d+)?(e\d+)?|infinity)$/i;
/** `30.000` is thirty in English and thirty thousand in German. */
const groupedDigits = /^[1-9]\d{0,2}([., ']\d{3})+$/;

export function numberFromText(given: unknown): unknown {
  if (typeof given !== 'string') return given;
  const text = unquoted(given);
  if (!numeral.test(text) || groupedDigits.test(text)) return given;
  return Number(text.replaceAll('_', '').replace(/infinity/i, 'Infinity'));
}

/** Why a string was not read as a number, as a sentence to append to an error message. Empty if there is nothing to add. */
export function numberTextProblem(given: unknown): string {
  if (typeof given !== 'string') return '';
  const text = unquoted(given);
  if (groupedDigits.test(text) || /^\d+,\d+$/.test(text))
    return ' The separator is ambiguous: write the number without digit grouping, and a fraction with a point.';
  if (/^[\d.]+\s*[a-z]+$/i.test(text)) return ' Write the number without a unit.';
  return /^\S+\s+#/.test(text) ? ' The comment was read as part of the value: move it to a line of its own.' : '';
}

export function flagFromText(given: unknown): unknown {
  if (typeof given !== 'string') return given;
  const text = unquoted(given).toLowerCase();
  if (text === 'true' || text === '1') return true;
  return text === 'false' || text === '0' ? false : given;
}

/** The items of a list separated by commas or white space, or of a JSON array of strings. */
export function listFromText(text: string): string[] {
  const list = unquoted(text);
  const items = /^\[\s*["']/.test(list) && list.endsWith(']') ? list.slice(1, -1) : list;
  return items
    .split(/[\s,]+/)
    .map(unquoted)
    .filter((item) => item !== '');
}

const pemBlock = /(-----BEGIN [A-Z\d ]+-----)([A-Za-z\d+/=\s]+)(-----END [A-Z\d ]+-----)/g;

/** Restores the line breaks of PEM that was put on one line, with a literal `\n` or a space for each. */
export function pemFromText(text: string): string {
  if (!text.includes('-----BEGIN ')) return text;
  const lines = unquoted(text).replace(/(\\+r)?\\+n/g, '\n');
  if (lines === text.trim() && lines.includes('\n')) return text;
  return lines
    .replace(pemBlock, (_, begin: string, body: string, end: string) =>
      [begin, ...body.trim().split(/\s+/), end, ''].join('\n'),
    )
    .replaceAll('-----\n ', '-----\n');
}
