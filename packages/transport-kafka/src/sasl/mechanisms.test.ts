import type { Mechanism } from 'kafkajs';
import { describe, expect, test } from 'vitest';
import { TextGuard } from '../text-guard.ts';
import { authenticateBy } from './mechanisms.ts';
import type { SaslOptions, SaslPlugIn } from './sasl-options.ts';

const address = { host: 'kafka-1', port: 9093 };

async function messages(sasl: SaslOptions | SaslPlugIn, ...responses: Buffer[]): Promise<string[]> {
  const sent: string[] = [];
  await authenticateBy(
    sasl,
    address,
    new TextGuard(),
  )(async (message) => {
    sent.push(Buffer.from(message).toString());
    return responses[sent.length - 1] ?? Buffer.alloc(0);
  });
  return sent;
}

describe('SASL mechanisms', () => {
  test("with mechanism: 'plain' or 'aws', the transport sends the credentials in a single message", async () => {
    expect(await messages({ mechanism: 'plain', username: 'payments', password: 'p' })).toEqual(['\0payments\0p']);
    const aws = { mechanism: 'aws', authorizationIdentity: 'i', accessKeyId: 'k', secretAccessKey: 's' } as const;
    expect(await messages(aws)).toEqual(['i\0k\0s\0']);
    expect(await messages({ ...aws, sessionToken: 't' })).toEqual(['i\0k\0s\0t']);
  });

  test('an undefined authenticationProvider is ignored, and the built-in mechanism is used', async () => {
    const sasl = { mechanism: 'plain', username: 'u', password: 'p', authenticationProvider: undefined } as const;
    expect(await messages(sasl)).toEqual(['\0u\0p']);
  });

  test('with OAUTHBEARER, the transport sends the token and its extensions, and reports the broker’s reason if the token is rejected', async () => {
    const sasl: SaslOptions = {
      mechanism: 'oauthbearer',
      oauthBearerProvider: async () => ({ value: 'jwt', extensions: { logicalCluster: 'lkc-1' } }),
    };
    expect(await messages(sasl)).toEqual(['n,,\x01auth=Bearer jwt\x01logicalCluster=lkc-1\x01\x01']);
    await expect(messages(sasl, Buffer.from('{"status":"invalid_token"}'))).rejects.toThrow('invalid_token');
  });

  test('when oauthBearerProvider returns no token, the login fails with an error that says what to return', async () => {
    const nothing = { mechanism: 'oauthbearer', oauthBearerProvider: async () => undefined } as unknown as SaslOptions;
    await expect(messages(nothing)).rejects.toThrow('{ value: string }');
  });

  const withLength = (text: string) => {
    const bytes = Buffer.alloc(4 + text.length, text);
    bytes.writeInt32BE(text.length);
    bytes.write(text, 4);
    return bytes;
  };

  test('a custom mechanism written for KafkaJS can exchange its length-prefixed messages with the broker', async () => {
    const reported: unknown[] = [];
    const mechanism: Mechanism = {
      mechanism: 'AWS_MSK_IAM',
      authenticationProvider: ({ host, port, logger, saslAuthenticate }) => ({
        authenticate: async () => {
          logger.namespace('iam').debug('signing', { host });
          const response = await saslAuthenticate({
            request: { encode: () => withLength(`${host}:${port}`) },
            response: { decode: (bytes) => bytes.subarray(4), parse: (bytes) => bytes.toString() },
          });
          reported.push(response, await saslAuthenticate({ request: { encode: async () => withLength('again') } }));
        },
      }),
    };
    expect(await messages(mechanism, Buffer.from('well'), Buffer.from('done'))).toEqual(['kafka-1:9093', 'again']);
    expect(reported).toEqual(['well', undefined]);
  });

  test('when a custom mechanism omits a message’s 4-byte length prefix, the login fails with an error that says so', async () => {
    const forgetful: SaslPlugIn = {
      mechanism: 'X',
      authenticationProvider: ({ saslAuthenticate }) => ({
        authenticate: async () => {
          await saslAuthenticate({ request: { encode: () => Buffer.from('secret') } });
        },
      }),
    };
    await expect(messages(forgetful)).rejects.toThrow('without a valid 4-byte length prefix');
  });
});
