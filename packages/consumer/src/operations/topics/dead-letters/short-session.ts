import { fieldOf } from '@sendonce/foundation';
import { joinGroup, protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';

/** A run that follows a crash waits this long for the crashed member's session to expire. That fits into the command's timeout. */
const shortSessionMs = 10_000;

/**
 * Wraps the transport of a classic group member, so that the member joins with a short session at first. A slow coordinator would expel
 * such a member again and again. So once the member has been expelled, it joins with the session timeout of its own options.
 */
export function withShortFirstSession(transport: ProtocolTransport): ProtocolTransport {
  let wasExpelled = false;
  const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
    const sent = api.name === joinGroup.name && !wasExpelled ? { ...body, sessionTimeoutMs: shortSessionMs } : body;
    const response = await transport.request(brokerId, api, sent, options);
    wasExpelled ||= fieldOf(response.body, 'errorCode') === protocolErrorCodes.UNKNOWN_MEMBER_ID;
    return response;
  };
  // The target is empty because a proxy may not replace the methods of a frozen object.
  return new Proxy({} as ProtocolTransport, {
    get: (_, name) => {
      const value: unknown = name === 'request' ? request : Reflect.get(transport, name);
      return typeof value === 'function' ? value.bind(transport) : value;
    },
  });
}
