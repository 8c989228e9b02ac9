import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ConfigError } from '@sendonce/producer-core/transport';
import { afterAll, expect, test } from 'vitest';
import { resolveOptions } from '../options.ts';
import { type KafkaSettingsSources, readKafkaSettings } from './index.ts';
import { parseProperties } from './properties.ts';

const folder = mkdtempSync(join(tmpdir(), 'settings-'));
afterAll(() => rmSync(folder, { recursive: true }));

function save(name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

function read(content: string | Buffer, sources: KafkaSettingsSources = {}) {
  const options = readKafkaSettings({ env: {}, file: save('client.properties', content), ...sources });
  resolveOptions(options);
  return options;
}

const pem = (kind: string): string => `-----BEGIN ${kind}-----\nQUJD\n-----END ${kind}-----\n`;
const [ca, cert, key] = [pem('TRUSTED CERTIFICATE'), pem('CERTIFICATE'), pem('PRIVATE KEY')];
const pkcs12 = Buffer.from('3082010203', 'hex');
const files = { 'ca.pem': ca, 'service.cert': cert, 'service.key': key, 'both.pem': key + cert, 'client.p12': pkcs12 };
for (const [name, content] of Object.entries(files)) save(name, content);
save('client.jks', Buffer.from('feedfeed00000002', 'hex'));

const brokers = '127.0.0.1:9092';
const servers = `bootstrap.servers=${brokers}\n`;
const confluent = `# Required connection configs
${servers}security.protocol=SASL_SSL
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
  username='KEY' \\
  password='sécret+/=;#';
sasl.mechanism=PLAIN
client.dns.lookup=use_all_dns_ips
session.timeout.ms=45000
acks=all
basic.auth.user.info={{ SR_API_KEY }}:{{ SR_API_SECRET }}
`;
const login = { mechanism: 'plain', username: 'KEY', password: 'sécret+/=;#' };

test.for<[string, string | Buffer]>([
  ['as Confluent Cloud provides it', confluent],
  ['with CRLF', confluent.replaceAll('\n', '\r\n')],
  ['with CR', confluent.replaceAll('\n', '\r')],
  ['with a byte order mark', `\uFEFF${confluent.replace(/^#.*\n/, '')}`],
  ['in UTF-16', Buffer.from(`\uFEFF${confluent}`, 'utf16le')],
  ['in big-endian UTF-16', Buffer.from(`\uFEFF${confluent}`, 'utf16le').swap16()],
  ['with a comment in Latin-1', Buffer.concat([Buffer.from('# für\n', 'latin1'), Buffer.from(confluent)])],
  ['with a section and a name that is not Kafka’s', `[default]\n%dev.hosts[0] a\n${confluent}`],
  ['with CRLF that was converted twice', confluent.replaceAll('\n', '\r\r\n')],
  ['joined from two files', `\uFEFFacks=1\n\uFEFF${confluent}`],
  ['with trailing spaces', confluent.replaceAll('\n', ' \t\n')],
  ['with quoted values', confluent.replace(/=(\S+)$/gm, (all, value) => (value.includes("'") ? all : ` = "${value}"`))],
  ['with typographic quotes', confluent.replace(/'(.*)'/g, '“$1”')],
])('readKafkaSettings reads a Java properties file %s', ([, content]) => {
  expect(read(content)).toEqual({ brokers, ssl: true, sasl: login });
});

test.for<[string, object]>([
  [
    'security.protocol=sasl_ssl\nsasl.mechanisms=SCRAM-SHA-512\nsasl.username=a\nsasl.password=b\\n\nssl.ca.location=probe',
    { ssl: true, sasl: { mechanism: 'scram-sha-512', username: 'a', password: 'b\\n' } },
  ],
  [
    'security.protocol=SASL_PLAINTEXT\nssl.ca.location=none\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=ScramLoginModule required username=a password="b\\\\"c";',
    { ssl: false, sasl: { mechanism: 'scram-sha-256', username: 'a', password: 'b"c' } },
  ],
  [
    'security.protocol=ssl\nssl.ca.location=ca.pem\nssl.certificate.location=service.cert\nssl.key.location=service.key\nsasl.mechanism=GSSAPI',
    { ssl: { ca, cert, key } },
  ],
  [
    'ssl.keystore.type=PKCS12\nssl.keystore.location=client.p12\nssl.keystore.password=a\nssl.key.password=b',
    { ssl: { pfx: pkcs12, passphrase: 'a' } },
  ],
  [
    'ssl.truststore.type=PEM\nssl.truststore.location=ca.pem\nssl.keystore.location=both.pem\nssl.key.password=b',
    { ssl: { ca, cert: key + cert, key: key + cert, passphrase: 'b' } },
  ],
  [
    `ssl.truststore.certificates=${ca.trim().replaceAll('\n', ' \\\n  ')}`,
    { ssl: { ca: ca.trim().replaceAll('\n', ' ') } },
  ],
  [
    'security.protocol=SSL\nssl.endpoint.identification.algorithm=\nenable.ssl.certificate.verification=false',
    { ssl: { rejectUnauthorized: false, checkServerIdentity: expect.any(Function) } },
  ],
  ['security.protocol=SSL\nssl.endpoint.identification.algorithm=https\nssl.protocol=TLS', { ssl: true }],
  ['client.id=billing\nrequest.timeout.ms=60000', { clientId: 'billing', requestTimeoutMs: 60_000 }],
])('readKafkaSettings translates the properties %j into transport options', ([content, options]) => {
  expect(read(servers + content)).toEqual({ brokers, ...options });
});

const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');
const unreadable =
  "is in an unreadable encoding, such as Windows-1252, or UTF-16 that PowerShell's >> has appended. Retype the line, and save the file as UTF-8.";
const malformed = 'is not of the form name=value. Correct it, or put # before it.';

test.for<[string, (string | Buffer)[], number, string]>([
  ['UTF-16 after UTF-8', [servers, utf16('security.protocol=SSL\r\n')], 2, unreadable],
  ['UTF-16 after an unfinished comment', [servers, '# end', utf16('security.protocol=SSL')], 2, unreadable],
  ['UTF-8 after UTF-16', [utf16(`\uFEFF${servers}`), 'security.protocol=SSL\n'], 2, unreadable],
  ['UTF-16 without a byte order mark', [utf16(servers)], 1, unreadable],
  ['Latin-1', [Buffer.from(confluent, 'latin1')], 6, unreadable],
  ['Windows-1252', [servers, Buffer.from('sasl.password=secret\x80', 'latin1')], 2, unreadable],
  ['the quotes that cmd’s echo keeps', [servers, '\n"security.protocol=SSL" \r\n'], 3, malformed],
  ['a shell’s keyword', [servers, 'export security.protocol=SSL'], 2, malformed],
  ['a zero-width space', [servers, '\u200Bsecurity.protocol=SSL'], 2, malformed],
])('readKafkaSettings refuses a line with %s by its number', ([, parts, line, problem]) => {
  const message = `Line ${line} of ${join(folder, 'client.properties')} ${problem}`;
  expect(() => read(Buffer.concat(parts.map((part) => Buffer.from(part))))).toThrow(
    expect.objectContaining({ code: 'CONFIG', fields: ['file'], message }),
  );
});

test.for([String.raw`C:\new\root.pem`, String.raw`C\:\\new\\root.pem`, 'C:\\new\\\n  \\root.pem'])(
  'the path %j keeps its backslashes',
  (path) => {
    const properties = parseProperties(`ssl.ca.location = ${path}`, 'client.properties', 'file');
    expect(properties.get('ssl.ca.location')).toBe(String.raw`C:\new\root.pem`);
  },
);

test('a librdkafka password that ends in a backslash does not swallow the next line', () => {
  const { ssl, sasl } = read(
    `${servers}sasl.mechanisms=PLAIN\nsasl.username=a\nsasl.password=b\\\nsecurity.protocol=SASL_SSL`,
  );
  expect({ ssl, sasl }).toEqual({ ssl: true, sasl: { mechanism: 'plain', username: 'a', password: 'b\\' } });
});

const iam = 'security.protocol=SASL_SSL\nsasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required;\n';
const truststore = 'ssl.truststore.location=client.jks\nssl.truststore.password=secret\n';

test.for([
  [`${iam}sasl.mechanism=AWS_MSK_IAM\nsasl.client.callback.handler.class=Handler`, 'aws-msk-iam-sasl-signer-js'],
  [truststore, 'KAFKA_SSL_CA'],
  ['ssl.truststore.location=C:\\absent\\cacerts', 'keytool -list'],
  ['ssl.keystore.location=client.jks\nssl.keystore.password=secret', 'keytool -importkeystore'],
  ['ssl.ca.location=client.p12', 'not PEM'],
  ['ssl.ca.locaton=secret', 'ssl.ca.locaton is not supported'],
  ['ssl.key.location=service.key', 'Set KAFKA_SSL_CERT'],
  ['ssl.key.pem=secret', 'ssl.key.pem is neither PEM text nor a readable file'],
  ['sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.client.secret=secret', 'oauthBearerProvider'],
  ['sasl.mechanism=GSSAPI', 'authenticationProvider'],
  ['sasl.mechanism=secret', 'must be plain'],
  ['security.protocol=SASL_SSL', 'Set sasl.mechanism'],
  ['sasl.jaas.config=PlainLoginModule required\nusername="a"\npassword="secret";', 'backslash'],
  ['sasl.jaas.config=PlainLoginModule required username="a" password="{{ secret }}";', 'placeholder'],
  ['sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=M username=a password=secret tokenauth=true;', 'delegation token'],
  ['connections.max.idle.ms={{ IDLE }}', 'connections.max.idle.ms holds a placeholder'],
  ['connections.max.idle.ms=3m', 'connections.max.idle.ms must be a whole number of milliseconds'],
  ['connections.max.idle.ms=180,000', 'connections.max.idle.ms must be a whole number of milliseconds'],
  ['bootstrap.servers=', 'Set KAFKA_BROKERS'],
] as const)(
  'readKafkaSettings refuses the properties %j with an error that gives the remedy and quotes no secret',
  ([content, remedy]) => {
    expect(() => read(servers + content)).toThrow(ConfigError);
    expect(() => read(servers + content)).toThrow(remedy);
    expect(() => read(servers + content)).not.toThrow('secret');
  },
);

test('readKafkaSettings accepts a properties file with unsupported settings when environment variables or its `overrides` option replace them', () => {
  const sasl = { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: 'token' }) } as const;
  const sources = { env: { KAFKA_SSL_CA: ca }, overrides: { sasl } };
  expect(read(servers + iam + truststore, sources)).toEqual({ brokers, ssl: { ca }, sasl });
  const overrides = { connectionMaxIdleMs: 1_000 };
  expect(read(`${servers}connections.max.idle.ms=3m`, { overrides })).toEqual({ brokers, ...overrides });
});

test('readKafkaSettings prefers its `overrides` option to environment variables, and environment variables to the file that they name', () => {
  const variables = { KAFKA_BROKERS: `${brokers},127.0.0.1:1`, KAFKA_SASL_PASSWORD: ' new ', KAFKA_CLIENT_ID: 'a' };
  const env = { ...variables, KAFKA_SSL_CA: ca, KAFKA_PROPERTIES_FILE: save('confluent', confluent) };
  expect(readKafkaSettings({ env, overrides: { clientId: 'b', ssl: true, sasl: undefined } })).toEqual({
    brokers: variables.KAFKA_BROKERS,
    clientId: 'b',
    ssl: { ca },
    sasl: { ...login, password: ' new ' },
  });
  const withoutTls = { KAFKA_SSL: 'false', KAFKA_PROPERTIES_FILE: save('truststore', truststore) };
  expect(readKafkaSettings({ env: withoutTls, overrides: { brokers } })).toEqual({ brokers, ssl: false });
});

test('readKafkaSettings treats a blank environment variable as unset, and ignores a byte order mark before a variable’s name', () => {
  const env = { '\uFEFFKAFKA_BROKERS': brokers, KAFKA_SSL: '', KAFKA_SASL_MECHANISM: ' \r', KAFKA_SSL_CA: '""' };
  expect(readKafkaSettings({ env })).toStrictEqual({ brokers });
});

test('readKafkaSettings refuses a password that a loader has read from a Windows-1252 file', () => {
  const env = { KAFKA_SASL_PASSWORD: Buffer.from('sécret', 'latin1').toString() };
  expect(() => read(`${servers}sasl.mechanism=PLAIN\nsasl.username=a`, { env })).toThrow(
    /^KAFKA_SASL_PASSWORD has a character that could not be decoded/,
  );
});

test('readKafkaSettings reads the file that KAFKA_PROPERTIES_FILE names, and fails if that file is missing', () => {
  expect(readKafkaSettings({ env: { KAFKA_PROPERTIES_FILE: `"${save('a', servers)}"\r` } })).toEqual({ brokers });
  expect(() => readKafkaSettings({ env: { KAFKA_PROPERTIES_FILE: join(folder, 'absent') } })).toThrow(
    'KAFKA_PROPERTIES_FILE does not name a readable file (ENOENT)',
  );
});

test('readKafkaSettings refuses a properties file over 1 MB', () => {
  const padded = (bytes: number): string => `bootstrap.servers=${brokers}\n`.padEnd(bytes, '# comment\n');
  expect(read(padded(1_000_000)).brokers).toBe(brokers);
  expect(() => read(padded(1_000_001))).toThrow('file names a file of more than 1 MB');
});

test.for<[string, number | undefined]>([
  ['120000', 120_000],
  ['120000 ', 120_000],
  ['9223372036854775807', 2 ** 63],
  ['-1', Number.POSITIVE_INFINITY],
  ['0', Number.POSITIVE_INFINITY],
  ['', undefined],
])('readKafkaSettings translates "connections.max.idle.ms=%s" into connectionMaxIdleMs: %s', ([value, expected]) => {
  expect(read(`${servers}connections.max.idle.ms=${value}`).connectionMaxIdleMs).toBe(expected);
});
