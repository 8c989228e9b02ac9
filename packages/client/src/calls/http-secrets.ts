/** Masks a request's credentials in the provider's response, which may quote them. Handlers branch on that body, so all else stays as it is. */

import { jsonIn } from './http-result.ts';

const credentialName = /auth|key|token|secret|passw|cookie|sig/i;
/** The parts of a name that only look like those of a credential. A name that is in doubt counts as a credential's. */
const ordinaryWords =
  /authori[sz]ation[-_]?id|author(?!i[sz])|(idempotency|sort)[-_]?(key|token)|keyword|(as|con|de)sign/gi;
/** In a query this names a cursor. In a header it may name the access token of a page. */
const cursorWords = /page[-_]?(key|token)/gi;
/** Whoever knows a webhook's path can post to it. */
const webhook = /\b(web)?hooks?[./]./i;
/** A path segment of eight or more characters with a digit or a capital letter may be a token, as in Telegram's `/bot<token>/sendMessage`. */
const opaqueSegment = /\/(?=[^/]{8})[^/]*[\dA-Z]/;
/** Shorter values are not masked, since they would match ordinary words. */
const minSecretLength = 8;
const stringOrNumber = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/gi;
const mask = '***';

/** Returns `text` without the request's credentials. If `text` is JSON, so is the result. */
export function withoutSecretsOf(request: Request, callKey: string, text: string): string {
  const secrets = credentialsOf(request)
    .filter((secret) => secret.length >= minSecretLength && secret !== callKey)
    .flatMap((secret) => [secret, encodeURIComponent(secret), secret.replaceAll('/', '\\/')])
    .sort((a, b) => b.length - a.length);
  const masked = (part: string): string => secrets.reduce((rest, secret) => rest.replaceAll(secret, mask), part);
  if (jsonIn(text) === undefined) return masked(text);
  return text.replace(stringOrNumber, (token) => {
    if (token.startsWith('"')) return JSON.stringify(masked(JSON.parse(token)));
    return secrets.includes(token) ? `"${mask}"` : token;
  });
}

function credentialsOf({ url, headers }: Request): string[] {
  const { hostname, pathname, search, searchParams } = new URL(url);
  // A provider may quote a parameter either decoded or as it was sent.
  const asSent = new URLSearchParams(search.replace(/[%+]/g, encodeURIComponent));
  const parameters = [...searchParams, ...asSent].map(
    ([name, value]) => [name.replace(cursorWords, '-'), value] as const,
  );
  const values = [...headers, ...parameters].flatMap(([name, value]) => {
    if (!credentialName.test(name.replace(ordinaryWords, '-'))) return [];
    const withoutScheme = name.endsWith('authorization') ? value.replace(/^[\w-]+ /, '') : value;
    return [value, ...withoutScheme.split(/[\s;]+/)];
  });
  // A parameter of any name, such as `appid` or `code`, may hold a credential, so a quoted URL with a query is masked.
  if (search !== '') values.push(pathname + search);
  if (webhook.test(hostname + pathname) || opaqueSegment.test(pathname)) values.push(pathname);
  return values;
}
