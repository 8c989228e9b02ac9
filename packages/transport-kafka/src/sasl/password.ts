import { reasonOf } from '@sendonce/foundation';
import type { TextGuard } from '../text-guard.ts';
import { SaslError } from './mechanism.ts';
import type { AnySasl, SaslOptions, SaslPassword, SaslPlugIn } from './sasl-options.ts';

type SaslWithPasswordFunction = Extract<SaslOptions<Exclude<SaslPassword, string>>, { username: string }>;

/** A plug-in reads its own credentials. */
export const hasPasswordFunction = (sasl: AnySasl): sasl is SaslWithPasswordFunction =>
  typeof (sasl as Partial<SaslWithPasswordFunction>).password === 'function' &&
  (sasl as Partial<SaslPlugIn>).authenticationProvider === undefined;

/** Returns `sasl` with the password for one login, which `texts` masks from then on. */
export async function withCurrentPassword(sasl: AnySasl, texts: TextGuard): Promise<SaslOptions | SaslPlugIn> {
  if (!hasPasswordFunction(sasl)) return sasl as SaslOptions | SaslPlugIn;
  let password: unknown;
  try {
    password = await sasl.password();
  } catch (error) {
    throw new SaslError(`the \`sasl.password\` function failed: ${reasonOf(error)}`);
  }
  if (typeof password !== 'string' || password === '')
    throw new SaslError('the `sasl.password` function must return a string that is not empty');
  texts.addToken(password);
  return { mechanism: sasl.mechanism, username: sasl.username, password };
}
