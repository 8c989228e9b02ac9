/** Masks a request's credentials in the provider's response, which may quote them. Handlers branch on that body, so all else stays as it is. */

/** The end of a name says what its value is: `X-Auth-Token` and `X-Signature-256` hold credentials, and `authorization_id` does not. */
const credentialName =
  /(auth|authori[sz]ation|authentication|(?<!(idempotency|page|sort)[-_]?)(key|token)|secret|passw(or)?d|cookie|sig|signature)([-_]?(v|sha)?\d+)?$/i;
/** Whoever knows a webhook's path can post to it. */
const webhook = /\b(web)?hooks?[./]./i;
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
  try {
    JSON.parse(text);
  } catch {
    return masked(text);
  }
  return text.replace(stringOrNumber, (token) => {
    if (token.startsWith('"')) return JSON.stringify(masked(JSON.parse(token)));
    return secrets.includes(token) ? `"${mask}"` : token;
  });
}

function credentialsOf({ url, headers }: Request): string[] {
  const { hostname, pathname, search, searchParams } = new URL(url);
  // A provider may quote a parameter either decoded or as it was sent.
  const asSent = new URLSearchParams(search.replace(/[%+]/g, encodeURIComponent));
  const values = [...headers, ...searchParams, ...asSent].flatMap(([name, value]) => {
    if (!credentialName.test(name)) return [];
    const withoutScheme = name.endsWith('authorization') ? value.replace(/^[\w-]+ /, '') : value;
    return [value, ...withoutScheme.split(/[\s;]+/)];
  });
  return webhook.test(hostname + pathname) ? [pathname + search, pathname, ...values] : values;
}
