/** Each pattern's first group is kept: a URL's user name, a parameter's name, an authentication scheme, a parser's complaint. */
const credentials = [
  // The errors of `JSON.parse` quote up to 20 characters of the text, which is enough for a card number. The quote may have been escaped or
  // partly redacted since. This pattern comes first, because the others could remove its end.
  /(Unexpected token '.{1,10}?', )(?:\.{3})?\\*".{0,200}?(?= is not valid JSON)/gs,
  // A base64 password may have a slash that nobody encoded. Digits before the slash are taken for a port, and what follows for a path.
  // A leading bracket starts an IPv6 address.
  /(:\/\/(?!\[)[^\s:/@]{0,200}:)(?:[^\s/]{1,500}|(?!\d{1,5}\/)[^\s@]{1,500})(?=@)/g,
  // The path of these URLs names a database, and hardly ever has an @. So here, digits and a slash before an @ start a base64 password.
  /((?:postgres(?:ql)?|mysql|mongodb(?:\+srv)?|rediss?|amqps?):\/\/[^\s:/@]{0,200}:)\d{1,5}\/[\w+/=-]{0,500}(?=@)/g,
  // A value of exactly *** is left alone, so that masking twice does not remove the punctuation after it, or what `inOneLine` put there.
  /((?:password|passwd|pwd|secret|token|api[_-]?key|signature)(?:=|"\s?:\s?))(?!\*{3}[)\]}>"'.:]{0,20}(?:[\s&;,…]|\\u\{|$))(?:"[^"]{0,500}"|'[^']{0,500}'|[^\s&;,]+)/gi,
  /(\bBearer )[\w.~+/=-]{16,}/g,
];

/**
 * Masks the passwords and tokens that drivers and HTTP clients quote in their errors, and the text that `JSON.parse` quotes. Call it before
 * shortening, which could cut a pattern.
 */
export function withoutCredentials(text: string): string {
  return credentials.reduce((masked, pattern) => masked.replace(pattern, '$1***'), text);
}
