import { describe, expect, test } from 'vitest';
import { SaslError } from './mechanism.ts';
import { maxIterations, minIterations, scram } from './scram.ts';

// The example of RFC 7677, section 3.
const nonce = 'rOprNGfwEbeRWgbNEkqO';
const bothNonces = `${nonce}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0`;
const challenge = `r=${bothNonces},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`;
const proof = 'dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=';
const signature = '6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=';

async function exchange(...responses: string[]): Promise<string[]> {
  const sent: string[] = [];
  await scram(
    'SCRAM-SHA-256',
    'user',
    'pencil',
    nonce,
  )(async (message) => {
    sent.push(Buffer.from(message).toString());
    return Buffer.from(responses[sent.length - 1] ?? '');
  });
  return sent;
}

describe('SCRAM', () => {
  test('the login messages match the example in RFC 7677', async () => {
    expect(await exchange(challenge, `v=${signature}`)).toEqual([
      `n,,n=user,r=${nonce}`,
      `c=biws,r=${bothNonces},p=${proof}`,
    ]);
  });

  test.each([
    ['a wrong signature', `v=${Buffer.alloc(32).toString('base64')}`],
    ['a signature of another length', 'v=AAAA'],
    ['nothing', ''],
    ['an empty signature', 'v='],
    ['an error', 'e=other-error'],
  ])('authentication fails when the broker’s final message contains %s', async (_, last) => {
    await expect(exchange(challenge, last)).rejects.toThrow(SaslError);
  });

  const withIterations = (count: number) => challenge.replace('4096', String(count));

  test.each([1, minIterations - 1, maxIterations + 1, 2 ** 31 - 1])(
    'the transport refuses a broker’s challenge whose iteration count (%d) is outside the allowed range',
    async (count) => {
      await expect(exchange(withIterations(count), `v=${signature}`)).rejects.toThrow(
        `requires ${count} SCRAM iterations`,
      );
    },
  );

  test('when the broker’s challenge demands exactly the maximum allowed number of iterations, the transport goes on with the login', async () => {
    await expect(exchange(withIterations(maxIterations), `v=${signature}`)).rejects.toThrow('did not prove');
  });

  test.each([
    ['a nonce that does not begin with the client’s', challenge.replace(nonce, 'x'.repeat(nonce.length)), 'nonce'],
    ['only the client’s nonce', `r=${nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`, 'nonce'],
    ['a mandatory extension', `m=x,${challenge}`, 'is malformed'],
    ['no salt', `r=${bothNonces},s=,i=4096`, 'is malformed'],
    ['an invalid iteration count', challenge.replace('4096', '4096e9'), 'is malformed'],
    ['no content', '', 'is malformed'],
  ])('the transport refuses a broker’s challenge that has %s', async (_, first, message) => {
    await expect(exchange(first, `v=${signature}`)).rejects.toThrow(message);
  });

  test('"=" and "," in a user name are escaped as RFC 5802 requires', async () => {
    const sent: string[] = [];
    const isRefused = scram(
      'SCRAM-SHA-512',
      'a=b,c',
      'pencil',
    )(async (message) => {
      sent.push(Buffer.from(message).toString());
      return Buffer.alloc(0);
    });
    await expect(isRefused).rejects.toThrow(SaslError);
    expect(sent[0]).toMatch(/^n,,n=a=3Db=2Cc,r=\S{32}$/);
  });
});
