import { alterConfigs, describeConfigs, incrementalAlterConfigs } from '@sendonce/kafka-protocol';
import { type ConfigResource, outcome } from '../../broker/admin-messages.ts';
import type { ClusterReply } from '../../broker/requests.ts';
import { configTypes } from '../../config/config-definition.ts';
import { errorOf, serve } from './served-api.ts';

export const servedDescribeConfigs = serve({
  api: describeConfigs,
  name: 'describeConfigs',
  announced: describeConfigs.versions,
  read: ({ resources }) => ({ api: 'describeConfigs', resources }),
  respond: (reply, { resources, includeSynonyms }) => ({
    results: resources.map(({ configurationKeys: keys, ...resource }, index) => {
      if (reply.api !== 'describeConfigs') return { ...resource, ...outcome(errorOf(reply)) };
      const { configs, ...result } = reply.resources[index]!;
      const wanted = keys === null || keys.length === 0 ? configs : configs.filter(({ name }) => keys.includes(name));
      return {
        ...resource,
        ...result,
        configs: wanted.map(({ name, value, source, type, isReadOnly, synonyms }) => ({
          name,
          value,
          readOnly: isReadOnly,
          configSource: source,
          isSensitive: type === 'unknown',
          synonyms: includeSynonyms ? synonyms : [],
          configType: configTypes.indexOf(type),
          documentation: null,
        })),
      };
    }),
  }),
});

function respondToAlter(reply: ClusterReply, { resources }: { readonly resources: readonly ConfigResource[] }) {
  const isAltered = reply.api === 'alterConfigs' || reply.api === 'incrementalAlterConfigs';
  return {
    responses: resources.map(({ resourceType, resourceName }, index) => ({
      resourceType,
      resourceName,
      ...(isAltered ? reply.resources[index]! : outcome(errorOf(reply))),
    })),
  };
}

export const servedAlterConfigs = serve({
  api: alterConfigs,
  name: 'alterConfigs',
  announced: alterConfigs.versions,
  read: (body) => ({ api: 'alterConfigs', ...body }),
  respond: respondToAlter,
});

export const servedIncrementalAlterConfigs = serve({
  api: incrementalAlterConfigs,
  name: 'incrementalAlterConfigs',
  announced: incrementalAlterConfigs.versions,
  read: (body) => ({ api: 'incrementalAlterConfigs', ...body }),
  respond: respondToAlter,
});
