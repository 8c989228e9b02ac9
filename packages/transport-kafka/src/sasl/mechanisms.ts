import { fieldOf, reasonOf } from '@sendonce/foundation';
import type { BrokerAddress } from '../connection/connection-opener.ts';
import type { TextGuard } from '../text-guard.ts';
import { type Authenticate, SaslError, type SendMessage } from './mechanism.ts';
import type { AnySasl, OAuthBearerToken, SaslOptions, SaslPlugIn, SaslPlugInLogger } from './sasl-options.ts';
import { type ScramMechanism, scram } from './scram.ts';

/** Mechanisms that never transmit the secret. Any other may expose it to an eavesdropper. */
const provingMechanisms = new Set(['SCRAM-SHA-256', 'SCRAM-SHA-512']);

/** The mechanism's name on the wire. */
export const mechanismName = ({ mechanism }: AnySasl) => mechanism.toUpperCase();

/** Whether an unencrypted connection would show the credentials. */
export const showsCredentials = (sasl: AnySasl) => !provingMechanisms.has(mechanismName(sasl));

/** Returns the configured mechanism's exchange for one broker. */
export function authenticateBy(sasl: SaslOptions | SaslPlugIn, address: BrokerAddress, texts: TextGuard): Authenticate {
  if ('authenticationProvider' in sasl && sasl.authenticationProvider !== undefined) return plugIn(sasl, address);
  // Already validated with the options; names may be in upper case.
  switch (sasl.mechanism.toLowerCase() as SaslOptions['mechanism']) {
    case 'plain': {
      const { username, password } = sasl as Extract<SaslOptions, { username: string }>;
      return oneMessage(['', username, password]);
    }
    case 'aws': {
      const aws = sasl as Extract<SaslOptions, { accessKeyId: string }>;
      return oneMessage([aws.authorizationIdentity, aws.accessKeyId, aws.secretAccessKey, aws.sessionToken ?? '']);
    }
    case 'oauthbearer':
      return oauthBearer((sasl as Extract<SaslOptions, { oauthBearerProvider: unknown }>).oauthBearerProvider, texts);
    case 'scram-sha-256':
    case 'scram-sha-512': {
      const { username, password } = sasl as Extract<SaslOptions, { username: string }>;
      return scram(mechanismName(sasl) as ScramMechanism, username, password);
    }
  }
}

function oneMessage(parts: readonly string[]): Authenticate {
  return async (send) => {
    await send(Buffer.from(parts.join('\0')));
  };
}

/** RFC 7628. A broker rejects a token by first sending the reason, then failing after the client's acknowledgement. */
function oauthBearer(provide: () => Promise<OAuthBearerToken>, texts: TextGuard): Authenticate {
  return async (send) => {
    const token = await Promise.try(provide).catch((error: unknown) => {
      // A provider says by its error's name that its credentials were refused.
      const fields = { name: fieldOf(error, 'name') ?? 'Error', code: fieldOf(error, 'code') };
      throw Object.assign(new Error(`the \`sasl.oauthBearerProvider\` function failed: ${reasonOf(error)}`), fields);
    });
    if (typeof token?.value !== 'string' || token.value === '')
      throw new SaslError(
        '`sasl.oauthBearerProvider` resolved without a token: it must resolve with { value: string }',
      );
    texts.addToken(token.value);
    const fields = [`auth=Bearer ${token.value}`];
    for (const [name, value] of Object.entries(token.extensions ?? {})) fields.push(`${name}=${value}`);
    const reason = await send(Buffer.from(`n,,\x01${fields.join('\x01')}\x01\x01`));
    if (reason.length === 0) return;
    await send(Buffer.from('\x01'));
    throw new SaslError(`the broker rejected the token: ${reason}`);
  };
}

function plugIn({ authenticationProvider }: SaslPlugIn, { host, port }: BrokerAddress): Authenticate {
  return (send: SendMessage) =>
    authenticationProvider({
      host,
      port,
      logger: silentLogger,
      saslAuthenticate: async ({ request, response }) => {
        const message = await request.encode();
        if (message.length < lengthBytes || message.readInt32BE(0) !== message.length - lengthBytes)
          throw new SaslError('`sasl.authenticationProvider` encoded a message without a valid 4-byte length prefix');
        const reply = await send(message.subarray(lengthBytes));
        if (!response) return undefined;
        const withLength = Buffer.alloc(lengthBytes + reply.length);
        withLength.writeInt32BE(reply.length);
        reply.copy(withLength, lengthBytes);
        return response.parse(await response.decode(withLength));
      },
    }).authenticate();
}

const lengthBytes = 4;

const silent = (): void => {};
const silentLogger: SaslPlugInLogger = {
  debug: silent,
  info: silent,
  warn: silent,
  error: silent,
  namespace: () => silentLogger,
  setLogLevel: silent,
};
