/** Each pattern's first group is kept: a URL's user name, a parameter's name, an authentication scheme. */
const credentials = [
  // A base64 password may have a slash that nobody encoded. Digits before the slash are taken for a port, and what follows for a path.
  /(:\/\/[^\s:/@[]{0,200}:)(?:[^\s/]{1,500}|(?!\d{1,5}\/)[^\s@]{1,500})(?=@)/g,
  // A value that is already masked is left alone, so that masking twice does not remove the character after it.
  /((?:password|passwd|pwd|secret|token|api[_-]?key|signature)(?:=|"\s?:\s?))(?!\*{3})(?:"[^"]{0,500}"|'[^']{0,500}'|[^\s&;,]+)/gi,
  /(\bBearer )[\w.~+/=-]{16,}/g,
];

/** Masks the passwords and tokens that drivers and HTTP clients quote in their errors. Call it before shortening, which could cut a pattern. */
export function withoutCredentials(text: string): string {
  return credentials.reduce((masked, pattern) => masked.replace(pattern, '$1***'), text);
}
