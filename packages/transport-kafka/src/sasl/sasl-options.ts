/** An OAuth bearer token. */
export interface OAuthBearerToken {
  /** The token itself. */
  readonly value: string;
  /**
   * SASL extensions that some services require, such as `{ logicalCluster: 'lkc-1' }`.
   * @defaultValue none
   */
  readonly extensions?: Readonly<Record<string, string>> | undefined;
}

/** A function is called for each new connection and each session renewal. Concurrent logins share one call. */
export type SaslPassword = string | (() => string | Promise<string>);

/** A SASL mechanism and its credentials, in KafkaJS's format. */
export type SaslOptions<Password extends SaslPassword = string> =
  | {
      /** The mechanism, which decides which other fields apply. */
      readonly mechanism: 'plain' | 'scram-sha-256' | 'scram-sha-512';
      /** The username, for PLAIN and SCRAM. */
      readonly username: string;
      /**
       * The password, for PLAIN and SCRAM.
       *
       * To rotate it, pass a function, which is called at each login. Concurrent logins share one call.
       *
       * Options with such a function have the type `KafkaTransportOptions<SaslPassword>`, or for a client
       * `ClientOptions<Database, Redis, SaslPassword>`.
       * @see docs/reference/connecting.md#rotating-credentials
       */
      readonly password: Password;
    }
  | {
      /** The mechanism, which decides which other fields apply. */
      readonly mechanism: 'oauthbearer';
      /**
       * Fetches the token, for OAUTHBEARER.
       *
       * It resolves to `{ value, extensions }`, and is called for each new connection and each session renewal. Concurrent
       * logins share one call.
       */
      readonly oauthBearerProvider: () => Promise<OAuthBearerToken>;
    }
  | {
      /** The mechanism, which decides which other fields apply. */
      readonly mechanism: 'aws';
      /** The ID of the AWS user or role, for `'aws'`. */
      readonly authorizationIdentity: string;
      /** The access key's ID, for `'aws'`. */
      readonly accessKeyId: string;
      /** The secret access key, for `'aws'`. */
      readonly secretAccessKey: string;
      /**
       * The session token, for `'aws'` with temporary credentials.
       * @defaultValue none
       */
      readonly sessionToken?: string | undefined;
    };

export type AnySasl = SaslOptions<SaslPassword> | SaslPlugIn;

/** A custom SASL mechanism. Packages that provide one for kafkajs work unchanged. */
export interface SaslPlugIn {
  /** The mechanism's name, as configured on the listener. */
  readonly mechanism: string;
  /** Returns the object that authenticates one connection. */
  readonly authenticationProvider: (connection: SaslPlugInConnection) => { authenticate(): Promise<void> };
}

/** What a {@link SaslPlugIn} receives for each connection. */
export interface SaslPlugInConnection {
  readonly host: string;
  readonly port: number;
  /** A no-op logger, for compatibility with kafkajs. */
  readonly logger: SaslPlugInLogger;
  /**
   * Sends one SASL message and resolves with the reply as parsed by `response`. Both messages have a 4-byte length
   * prefix. Rejects if the broker returns an error.
   */
  readonly saslAuthenticate: <Response>(exchange: {
    readonly request: { readonly encode: () => Buffer | Promise<Buffer> };
    readonly response?:
      | {
          readonly decode: (response: Buffer) => Buffer | Promise<Buffer>;
          readonly parse: (response: Buffer) => Response;
        }
      | undefined;
  }) => Promise<Response | undefined>;
}

type Log = (message: string, extra?: object) => void;

export interface SaslPlugInLogger {
  readonly debug: Log;
  readonly info: Log;
  readonly warn: Log;
  readonly error: Log;
  readonly namespace: (name: string) => SaslPlugInLogger;
  readonly setLogLevel: (level: number) => void;
}
