import { TransportError } from '@sendonce/foundation';
import { AddressRotation } from './address-rotation.ts';
import {
  addressText,
  type BrokerAddress,
  type ConnectionOpener,
  type OpenConnection,
  type WatchedConnection,
} from './connection/connection-opener.ts';
import { reset } from './connection/reset.ts';
import { type Dialled, type DialOptions, dial, untilReady } from './dial.ts';
import { describeOpeningFailure } from './opening-failure.ts';
import { type Login, logIn } from './sasl/log-in.ts';
import { authenticateBy, mechanismName, showsCredentials } from './sasl/mechanisms.ts';
import { withCurrentPassword } from './sasl/password.ts';
import type { AnySasl } from './sasl/sasl-options.ts';
import { type Naming, ServerNames } from './server-name.ts';
import type { TextGuard } from './text-guard.ts';
import { currentSsl, type SslOption, verificationCheck } from './tls-options.ts';

// TLS and SASL are handled here. Node can reset only TCP sockets, and bytes received before authentication must be
// validated. Unencrypted credentials go only to named hosts, because metadata decides where a client connects.

/** A wrong address or a firewall fails a start after this long. Once an address has worked, the transport waits out an outage instead. */
const firstAcceptTimeoutMs = 5_000;

/** All transports share this, because a start that is repeated has a new transport each time. */
const addressRotation = new AddressRotation();

/** The options of one connection. */
interface OpenOptions extends DialOptions {
  readonly clientId: string;
  readonly sasl: AnySasl | undefined;
  /** Receives the credentials with which the connection logs in. */
  readonly onCredentials: (sasl: AnySasl) => void;
  readonly unencryptedCredentialsTo: readonly string[];
}

export type SocketOpenerOptions = Omit<OpenOptions, 'ssl' | 'onCredentials'> & {
  readonly ssl: SslOption;
  readonly settingsAdvice?: string | undefined;
};

/** Opens connections with Node's TCP and TLS, and authenticates if `sasl` is set. */
export function socketOpener(options: SocketOpenerOptions, texts: TextGuard): ConnectionOpener {
  const checkVerified = verificationCheck(options.ssl);
  const serverNames = new ServerNames();
  let acceptTimeoutMs = options.connectionTimeoutMs === undefined ? firstAcceptTimeoutMs : undefined;
  return {
    open: async (address, signal, onProgress): Promise<WatchedConnection> => {
      const choice = addressRotation.begin(addressText(address));
      signal.addEventListener('abort', choice.failed, { once: true });
      let ssl: DialOptions['ssl'] = true;
      let { sasl } = options;
      const onCredentials = (used: AnySasl): void => {
        sasl = used;
      };
      try {
        ssl = await currentSsl(options.ssl, signal);
        const own = { ...options, ssl, acceptTimeoutMs, onProgress, onCredentials, choice };
        if (sasl) checkMayLogIn(address, sasl, own);
        const dialAs = (naming: Naming) => dial(address, { ...own, ...naming }, signal);
        const dialled = await serverNames.open(addressText(address), dialAs);
        const opened = await authenticated(dialled, address, own, texts, signal);
        acceptTimeoutMs = undefined;
        checkVerified(opened.socket);
        return { ...opened, onSetUp: choice.worked };
      } catch (thrown) {
        signal.throwIfAborted();
        if (thrown instanceof TransportError) throw thrown;
        throw describeOpeningFailure({
          error: thrown instanceof Error ? thrown : new Error(String(thrown)),
          address: addressText(address),
          ssl,
          sasl,
          texts,
          settingsAdvice: options.settingsAdvice,
        });
      }
    },
  };
}

async function authenticated(
  dialled: Dialled,
  address: BrokerAddress,
  options: OpenOptions,
  texts: TextGuard,
  signal: AbortSignal,
): Promise<OpenConnection> {
  const { sasl, clientId, onProgress } = options;
  if (!sasl) return { ...dialled, sessionLifetimeMs: 0 };
  onProgress?.();
  let onData: (chunk: Buffer) => void = () => {};
  dialled.onData((chunk) => onData(chunk));
  const connection = {
    ...dialled,
    onData: (listener: (chunk: Buffer) => void) => {
      onData = listener;
    },
  };
  try {
    const login: Login = {
      mechanism: mechanismName(sasl),
      authenticate: async (send) => {
        // A broker has responded to the SASL handshake. If the login fails now, the address is not to blame.
        options.choice?.worked();
        const current = await withCurrentPassword(sasl, texts);
        options.onCredentials(current);
        await authenticateBy(current, address, texts)(send);
      },
      clientId,
      onProgress,
    };
    const sessionLifetimeMs = await untilReady(dialled.socket, logIn(connection, login), signal);
    return { ...connection, sessionLifetimeMs };
  } catch (error) {
    reset(dialled.tcpSocket);
    throw error;
  }
}

/** Checked per connection, so that metadata cannot redirect unencrypted credentials to another host. */
function checkMayLogIn(address: BrokerAddress, sasl: AnySasl, { ssl, unencryptedCredentialsTo }: OpenOptions): void {
  if (ssl || !showsCredentials(sasl) || unencryptedCredentialsTo.includes('*')) return;
  const host = address.host.toLowerCase();
  // An IPv6 zone ID can be any text without changing the destination, so suffixes match only host names.
  const isName = !/[:%]/.test(host);
  const isMeant = (allowed: string) => (allowed.startsWith('.') ? isName && host.endsWith(allowed) : host === allowed);
  if (unencryptedCredentialsTo.some((allowed) => isMeant(allowed.toLowerCase()))) return;
  throw new TransportError(
    `No credentials were sent to ${addressText(address)}: the connection is unencrypted and the host is not in \`unencryptedCredentialsTo\`. Set \`ssl\`, or add the host.`,
    { sent: 'no', code: 'CREDENTIALS_WITHHELD' },
  );
}
