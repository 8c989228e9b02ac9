import { oneOf } from '@sendonce/foundation/option-reader';
import { parseJaas } from './properties.ts';
import { refuse, type Setting, type SettingName, type Settings, withoutUnset } from './setting.ts';

type Sources = { readonly [Name in SettingName]?: readonly string[] };

/** The properties of Java and librdkafka behind each setting. The first one present is used. */
const general: Sources = {
  BROKERS: ['bootstrap.servers', 'metadata.broker.list'],
  CLIENT_ID: ['client.id'],
  REQUEST_TIMEOUT: ['request.timeout.ms'],
  MAX_IDLE: ['connections.max.idle.ms'],
};
const tls: Sources = {
  SSL_CA: ['ssl.ca.pem', 'ssl.ca.location', 'ssl.truststore.certificates', 'ssl.truststore.location'],
  SSL_CERT: ['ssl.certificate.pem', 'ssl.certificate.location', 'ssl.keystore.certificate.chain'],
  SSL_KEY: ['ssl.key.pem', 'ssl.key.location', 'ssl.keystore.key'],
  SSL_PASSPHRASE: ['ssl.key.password'],
  SSL_CRL: ['ssl.crl.location'],
  SSL_KEYSTORE: ['ssl.keystore.location'],
  SSL_KEYSTORE_PASSWORD: ['ssl.keystore.password'],
  SSL_CHECK_CERTIFICATE: ['enable.ssl.certificate.verification'],
};
const sasl: Sources = {
  SASL_MECHANISM: ['sasl.mechanism', 'sasl.mechanisms'],
  SASL_USERNAME: ['sasl.username'],
  SASL_PASSWORD: ['sasl.password'],
};
const hostCheck = 'ssl.endpoint.identification.algorithm';
const translated = new Set([general, tls, sasl].flatMap((sources) => Object.values(sources).flat()));
for (const name of ['security.protocol', 'sasl.jaas.config', hostCheck]) translated.add(name);

/** Security properties that Node has no use for, or that belong to a mechanism which is refused by its name. */
const withoutEffect =
  /^(ssl\.((key|trust)store\.type|truststore\.password|(enabled\.)?protocols?|providers?|cipher\.suites|\w+\.algorithm|secure\.random\..+|ca\.certificate\.stores)|sasl\.(kerberos|login|oauthbearer|client\.callback)\..+|security\.providers)$/;
/** `{{ CLUSTER_API_KEY }}`, `<password>`, and a reference to a variable or to one of Java's config providers. */
const placeholder = /^(\{\{.*\}\}|<[\w -]+>|\$\{.+\})$/;

/**
 * Translates a properties file. Producer, consumer and schema registry properties are ignored. An unknown security
 * property is refused, because the connection would be less protected than the file says.
 */
export function fileSettings(properties: ReadonlyMap<string, string>, folder: string): Settings {
  for (const name of properties.keys()) {
    if (!/^(ssl|sasl|security)\.[a-z.]+$/.test(name) || translated.has(name) || withoutEffect.test(name)) continue;
    refuse(
      name,
      'is not supported in a properties file. Check its spelling, or remove it and use the option ssl or sasl.',
    );
  }
  const settingOf = (label: string, value: string): Setting => ({
    label,
    folder,
    read: () => (placeholder.test(value) ? refuse(label, 'holds a placeholder. Replace it with the value.') : value),
  });
  // With `probe`, librdkafka uses the system's certificates.
  const isSet = (name: string): boolean =>
    Boolean(properties.get(name)) && !(name === 'ssl.ca.location' && properties.get(name) === 'probe');
  const pick = (sources: Sources): Settings =>
    Object.fromEntries(
      Object.entries(sources).flatMap(([setting, names]) => {
        const name = names.find(isSet);
        return name === undefined ? [] : [[setting, settingOf(name, properties.get(name) ?? '')]];
      }),
    );
  const protocol = isSet('security.protocol')
    ? oneOf(['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'], 'SSL')(
        properties.get('security.protocol'),
        'security.protocol',
      )
    : null;
  const hasTls = protocol?.endsWith('SSL');
  const skipsHostCheck = hasTls && /^(none)?$/i.test(properties.get(hostCheck) ?? 'https');
  const login = { ...jaasSettings(properties.get('sasl.jaas.config'), settingOf), ...pick(sasl) };
  const missingMechanism: Setting = {
    label: 'sasl.mechanism',
    read: () => refuse('security.protocol', 'asks for SASL. Set sasl.mechanism or KAFKA_SASL_MECHANISM.'),
  };
  return {
    ...pick(general),
    ...(protocol !== null && { SSL: settingOf('security.protocol', String(hasTls)) }),
    ...(hasTls !== false && pick(tls)),
    ...(skipsHostCheck && { SSL_CHECK_HOST: settingOf(hostCheck, 'false') }),
    ...(protocol === null ? login : protocol.startsWith('SASL') && { SASL_MECHANISM: missingMechanism, ...login }),
  };
}

const mechanismOfModule = new Map([
  ['Plain', 'plain'],
  ['OAuthBearer', 'oauthbearer'],
  ['IAM', 'aws_msk_iam'],
  ['Krb5', 'gssapi'],
]);

function jaasSettings(config: string | undefined, settingOf: (label: string, value: string) => Setting): Settings {
  if (!config) return {};
  const label = 'sasl.jaas.config';
  const { module, options } = parseJaas(config);
  const credential = (name: string): Setting => {
    const value = options.get(name);
    const isToken = options.get('tokenauth') === 'true';
    if (value && !isToken) return settingOf(label, value);
    const problem = isToken
      ? 'uses a delegation token, which is not supported. Use the username and password of a SCRAM user.'
      : `has no ${name}. End each of its lines but the last with a backslash, or set KAFKA_SASL_${name.toUpperCase()}.`;
    return { label, read: () => refuse(label, problem) };
  };
  const mechanism = mechanismOfModule.get(module);
  return withoutUnset({
    SASL_MECHANISM: mechanism === undefined ? undefined : settingOf(label, mechanism),
    SASL_USERNAME: credential('username'),
    SASL_PASSWORD: credential('password'),
  });
}
