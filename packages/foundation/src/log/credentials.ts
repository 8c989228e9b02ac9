/** Each pattern's first group is kept: a URL's user name, a parameter's or header's name, an authentication scheme. */
const credentials = [
  // A base64 password may have a slash that nobody encoded. Digits before the slash are taken for a port, and what follows for a path.
  // A leading bracket starts an IPv6 address.
  /(:\/\/(?!\[)[^\s:/@]{0,200}:)(?:[^\s/]{1,500}|(?!\d{1,5}\/)[^\s@]{1,500})(?=@)/g,
  // The path of these URLs names a database, and hardly ever has an @. So here, digits and a slash before an @ start a base64 password.
  /((?:postgres(?:ql)?|mysql|mongodb(?:\+srv)?|rediss?|amqps?):\/\/[^\s:/@]{0,200}:)\d{1,5}\/[\w+/=-]{0,500}(?=@)/g,
  // A request's path may be a webhook's secret, and a query parameter of any name an API key. Other URLs keep their paths, since most lead
  // to a library's documentation.
  /(\b(?:GET|HEAD|POST|PUT|PATCH|DELETE|request to|response body at|timeout at:|redirect (?:reached )?at:|JSON(?: at [\w ()]{1,60})? in)\]? "?https?:\/\/[^\s/?#"]{1,1000}[/?])(?!\*{3})[^\s"]+/g,
  /(\bhttps?:\/\/[^\s?#"]{1,1000}\?)(?!\*{3})[^\s"]+/g,
  // `PGPASSWORD` is the name of a variable, in the advice of `sendonce dev`.
  // A value of exactly *** is left alone, so that masking twice does not remove the punctuation after it, or what `inOneLine` put there.
  /((?:password|passwd|pwd|secret|token|api[_-]?key|signature)(?:=|"\s?:\s?))(?!PGPASSWORD\b|\*{3}[)\]}>"'.:]{0,20}(?:[\s&;,…]|\\u\{|$))(?:"[^"]{0,500}"|'[^']{0,500}'|[^\s&;,]+)/gi,
  // Some providers take an API key as the user name. Such a URL is a request's too.
  /(\bhttps?:\/\/)[^\s/?#@]{1,1000}(?=@)/g,
  /(\bhttps?:\/\/\*{3}@[^\s/?#]{1,300}\/)(?!\*{3})[^\s"]+/g,
  // A header or field, as JSON or `inspect` prints it.
  /((?:authorization|cookie|password|secret|token|api[_-]?key)['"]?: ?)(?:'[^']{1,4000}'|"[^"]{1,4000}"(?=\s*[,}]))/gi,
  /(\bauthorization[:=] ?(?:Basic|Token) )[\w.~+/=-]{8,}/gi,
  /(\bBearer )[\w.~+/=-]{16,}/g,
];

/** Masks the passwords and tokens that drivers and HTTP clients quote in their errors. */
export function withoutCredentials(text: string): string {
  return credentials.reduce((masked, pattern) => masked.replace(pattern, '$1***'), text);
}
