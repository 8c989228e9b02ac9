import { apiVersions } from '../messages/api-versions.ts';
import { Api } from '../wire/api.ts';
import { bytes } from '../wire/fields.ts';

/** ApiVersions of any size. Its padding has a tag that Kafka does not use, and brokers skip unknown tags (KIP-482). */
export const paddedApiVersions = new Api('ApiVersions', apiVersions.key, '3', '3+', {
  request: { ...apiVersions.request, padding: bytes('3+', { tag: 10_000 }) },
  response: apiVersions.response,
});
