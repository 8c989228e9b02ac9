import { unquoted } from '@sendonce/foundation/option-reader';
import type { SaslOptions } from '../sasl/sasl-options.ts';
import { hasSasl, refuse, required, type Settings } from './setting.ts';

const provider = "the option sasl: { mechanism: 'oauthbearer', oauthBearerProvider }";

/** The option `sasl`. */
export function saslOf(settings: Settings): SaslOptions | undefined {
  if (!hasSasl(settings)) return undefined;
  const { label, read } = required(settings, 'SASL_MECHANISM');
  const mechanism = unquoted(read()).toLowerCase().replaceAll('_', '-');
  switch (mechanism) {
    case 'plain':
    case 'scram-sha-256':
    case 'scram-sha-512':
      return {
        mechanism,
        username: required(settings, 'SASL_USERNAME').read(),
        password: required(settings, 'SASL_PASSWORD').read(),
      };
    case 'oauthbearer': {
      const value =
        settings.SASL_TOKEN?.read() ??
        refuse(label, `asks for OAuth. Set KAFKA_SASL_TOKEN, or fetch tokens with ${provider}.`);
      return { mechanism, oauthBearerProvider: async () => ({ value }) };
    }
    case 'aws-msk-iam':
      return refuse(label, `asks for MSK's IAM login. Use ${provider}, with tokens from aws-msk-iam-sasl-signer-js.`);
    case 'gssapi':
      return refuse(
        label,
        'asks for Kerberos, which is not built in. Use SCRAM, or the option sasl.authenticationProvider.',
      );
    default:
      return refuse(label, 'must be plain, scram-sha-256, scram-sha-512 or oauthbearer.');
  }
}
