/** Each pattern's first group is kept: a URL's user name, a parameter's name, an authentication scheme. */
const credentials = [
  /(:\/\/[^\s:/@]{0,200}:)[^\s/]{1,500}(?=@)/g,
  /((?:password|passwd|pwd|secret|token|api[_-]?key|signature)(?:=|"\s?:\s?))(?:"[^"]{0,500}"|'[^']{0,500}'|[^\s&;,]+)/gi,
  /(\bBearer )[\w.~+/=-]{16,}/g,
];

/** Masks the passwords and tokens that drivers and HTTP clients quote in their errors. Call it before shortening, which could cut a pattern. */
export function withoutCredentials(text: string): string {
  return credentials.reduce((masked, pattern) => masked.replace(pattern, '$1***'), text);
}
