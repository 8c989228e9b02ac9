import { ConfigError } from '@sendonce/foundation';

/** The first pattern that matches a name, in lower case and without separators, gives its replacement. */
const replacements: readonly (readonly [RegExp, string])[] = [
  [/^(bootstrap(servers?|brokers?)|(metadata)?brokerlist)$/, '`brokers`'],
  [/^clientid$/, '`clientId`'],
  [/^securityprotocol$/, '`ssl: true` for SSL and SASL_SSL, and `sasl` for SASL_SSL and SASL_PLAINTEXT'],
  [/^sasl(oauthbearer|(login|client)callback)/, "`sasl: { mechanism: 'oauthbearer', oauthBearerProvider }`"],
  [/^sasl./, '`sasl: { mechanism, username, password }`'],
  [/^ssl(ca|truststore)/, '`ssl: { ca: PEM }`, with the contents of the file'],
  [
    /^ssl(certificate|key)/,
    '`ssl: { cert, key }` or `ssl: { pfx }`, with the contents of the files and any `passphrase`',
  ],
  [/^(ssl.|enablessl)/, '`ssl`, with options of tls.connect'],
  [/^requesttimeoutms$/, '`requestTimeoutMs`'],
  [/^socketconnectionsetuptimeoutms$/, '`connectionTimeoutMs`'],
  [/^connectionsmaxidlems$/, '`connectionMaxIdleMs`'],
  [/^allowautocreatetopics$/, '`allowAutoTopicCreation`'],
  [/^groupid$/, '`groupId` of createConsumer'],
  [/^sessiontimeoutms$/, '`sessionTimeoutMs` of createConsumer'],
  [/^autooffsetreset$/, '`from` of createConsumer'],
  [/^acks$/, '`acks` of createProducer'],
  [/^enableidempotence$/, '`idempotence` of createProducer'],
  [/^compression(type|codec)$/, '`compression` of createProducer'],
  [/^lingerms$/, '`lingerMs` of createProducer'],
  [/^transactionalid$/, '`transactionalId` of createProducer'],
];

function replacementOf(name: string): string | null {
  const bare = name.toLowerCase().replace(/^kafka[._]|[._-]/g, '');
  const [, replacement] = replacements.find(([pattern]) => pattern.test(bare)) ?? [];
  if (replacement !== undefined) return `use ${replacement}`;
  return name.includes('.') ? 'remove it, or find its option in the reference' : null;
}

/**
 * Hosted services hand out their settings as Java or librdkafka properties.
 * @throws {ConfigError} naming the replacement of each one that is not among `known`. It shows no value.
 */
export function refuseClientProperties(options: unknown, known: readonly string[]): void {
  if (typeof options !== 'object' || options === null) return;
  const advice = new Map<string, string>();
  for (const key of Object.keys(options)) {
    // A line that was split wrongly leaves its value in the key.
    const [name = ''] = /^[\w.-]*/.exec(key) ?? [];
    const replacement = known.includes(key) ? null : replacementOf(name);
    if (replacement !== null) advice.set(name, replacement);
  }
  if (advice.size === 0) return;
  const each = [...advice].map(([name, replacement]) => `"${name}": ${replacement}.`).join(' ');
  throw new ConfigError(
    `createKafkaTransport does not take the property names of other clients. ${each} ` +
      'readKafkaSettings() of @sendonce/transport-kafka/settings translates a properties file or KAFKA_* variables.',
    [...advice.keys()],
  );
}
