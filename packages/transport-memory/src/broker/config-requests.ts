import { protocolErrorCodes as code } from '@sendonce/kafka-protocol';
import { dynamicBrokerConfigs, findBrokerConfigError } from '../config/broker-configs.ts';
import type { DescribedConfig } from '../config/cluster-configs.ts';
import { type ConfigDefinition, type Configs, configTypes, itemsOf } from '../config/config-definition.ts';
import { findTopicConfigError, topicConfigs } from '../config/topic-configs.ts';
import { findTopicNameError } from '../config/topic-name.ts';
import type { Controller } from '../replication/controller.ts';
import { type AdminRequest, type Outcome, outcome, type RequestBody, type ResponseBody } from './admin-messages.ts';
import { standardMessages } from './standard-messages.ts';

type AlterRequest = AdminRequest<'alterConfigs' | 'incrementalAlterConfigs'>;
type AlteredResource = AlterRequest['resources'][number];
type ConfigResource = Pick<AlteredResource, 'resourceType' | 'resourceName'>;
/** Only the entries of IncrementalAlterConfigs have an operation. Those of AlterConfigs always set their value. */
type ConfigEntry = AlteredResource['configs'][number] & { readonly configOperation?: number };

const [topicType, brokerType] = [2, 4];
const [set, remove, append, subtract] = [0, 1, 2, 3];

/** Kafka's other resource types, with its message for an empty name. */
const unsupportedTypes: ReadonlyMap<number, { readonly name: string; readonly ifUnnamed: string }> = new Map([
  [8, { name: 'broker loggers', ifUnnamed: 'Broker id must not be empty' }],
  [16, { name: 'client metrics', ifUnnamed: 'Client metrics subscription name must not be empty' }],
  [32, { name: 'groups', ifUnnamed: 'Group name must not be empty' }],
]);

const invalid = (message: string): Outcome => outcome(code.INVALID_REQUEST, message);
const unsupported = (type: string): Outcome => invalid(`The in-memory broker has no configs for ${type}.`);
const isInteger = (text: string): boolean => /^[+-]?\d+$/.test(text);

export function describeConfigs(
  controller: Controller,
  brokerId: number,
  { resources, includeSynonyms }: RequestBody<'describeConfigs'>,
): ResponseBody<'describeConfigs'> {
  const isKnown = ({ resourceType: type }: ConfigResource): boolean =>
    type === topicType || type === brokerType || unsupportedTypes.has(type);
  const areKnown = resources.every(isKnown);
  const results = resources.map(({ configurationKeys: keys, ...resource }) => {
    const found = areKnown ? describe(controller, brokerId, resource) : invalid(standardMessages.INVALID_REQUEST);
    if (!Array.isArray(found)) return { ...resource, ...found };
    const wanted = keys === null || keys.length === 0 ? found : found.filter(({ name }) => keys.includes(name));
    const configs = wanted.map(({ name, value, source, type, isReadOnly, synonyms }) => ({
      name,
      value,
      readOnly: isReadOnly,
      configSource: source,
      isSensitive: type === 'unknown',
      synonyms: includeSynonyms ? synonyms : [],
      configType: configTypes.indexOf(type),
      documentation: null,
    }));
    return { ...resource, ...outcome(code.NONE, ''), configs };
  });
  return { results };
}

function describe(
  controller: Controller,
  brokerId: number,
  { resourceType, resourceName: name }: ConfigResource,
): DescribedConfig[] | Outcome {
  const other = unsupportedTypes.get(resourceType);
  if (other !== undefined) return name === '' ? invalid(other.ifUnnamed) : unsupported(other.name);
  if (resourceType === topicType) {
    const nameError = findTopicNameError(name);
    if (nameError !== null) return outcome(code.INVALID_TOPIC_EXCEPTION, nameError);
    const topic = controller.topic(name);
    return topic === undefined
      ? outcome(code.UNKNOWN_TOPIC_OR_PARTITION, '')
      : controller.configs.describeTopic(topic, brokerId);
  }
  if (name === '') return controller.configs.describeBroker(null);
  if (!isInteger(name)) return invalid(`Broker id must be an integer, but it is: ${name}`);
  if (Number(name) === brokerId) return controller.configs.describeBroker(brokerId);
  return invalid(`Unexpected broker id, expected ${brokerId} or empty string, but received ${name}`);
}

/** Each resource is changed entirely or not at all. AlterConfigs replaces all its configs. */
export function alterConfigs(
  controller: Controller,
  brokerId: number,
  request: AlterRequest,
): ResponseBody<'alterConfigs'> {
  const idOf = ({ resourceType, resourceName }: ConfigResource): string => `${resourceType} ${resourceName}`;
  const byId = Map.groupBy(request.resources, idOf);
  const alter = (resource: AlteredResource): Outcome => {
    const { resourceType } = resource;
    const configs: readonly ConfigEntry[] = resource.configs;
    if (byId.get(idOf(resource))!.length > 1) return invalid('Each resource must appear at most once.');
    if (new Set(configs.map(({ name }) => name)).size < configs.length)
      return invalid('Error due to duplicate config keys');
    const nulls = configs.filter(({ value, configOperation }) => value === null && configOperation !== remove);
    if (nulls.length > 0) return invalid(`Null value not supported for : ${nulls.map(({ name }) => name).join(', ')}`);
    if (configs.some(({ configOperation = set }) => configOperation < set || configOperation > subtract))
      return outcome(code.UNKNOWN_SERVER_ERROR);
    if (resourceType === topicType) return alterTopic(controller, resource, request);
    if (resourceType === brokerType) return alterBroker(controller, brokerId, resource, request);
    const other = unsupportedTypes.get(resourceType);
    return other === undefined ? invalid(`Unknown resource type ${resourceType}`) : unsupported(other.name);
  };
  return {
    responses: request.resources.map((resource) => ({
      resourceType: resource.resourceType,
      resourceName: resource.resourceName,
      ...alter(resource),
    })),
  };
}

function alterTopic(
  controller: Controller,
  { resourceName: name, configs }: AlteredResource,
  { api, validateOnly }: AlterRequest,
): Outcome {
  const misused = findNonList(configs, topicConfigs);
  if (misused !== undefined) {
    return outcome(
      code.INVALID_CONFIG,
      `Can't ${operationOf(misused).toUpperCase()} to key ${misused.name} because its type is not LIST.`,
    );
  }
  if (name === '') return invalid('Default topic resources are not allowed.');
  const nameError = findTopicNameError(name);
  if (nameError !== null) return outcome(code.INVALID_TOPIC_EXCEPTION, nameError);
  const before = controller.topic(name)?.configs;
  const after = applied(configs, api === 'alterConfigs' ? undefined : before, topicConfigs);
  const error = findTopicConfigError(after, before);
  if (error !== null) return outcome(code.INVALID_CONFIG, error);
  if (before === undefined) return outcome(code.UNKNOWN_TOPIC_OR_PARTITION, `The topic '${name}' does not exist.`);
  if (!validateOnly) controller.setTopicConfigs(name, after);
  return outcome(code.NONE);
}

function alterBroker(
  controller: Controller,
  brokerId: number,
  { resourceName: name, configs }: AlteredResource,
  { api, validateOnly }: AlterRequest,
): Outcome {
  if (name !== '' && !isInteger(name)) return invalid(`Node id must be an integer, but it is: ${name}`);
  if (name !== '' && Number(name) !== brokerId)
    return invalid(`Unexpected broker id, expected ${brokerId}, but received ${name}`);
  const misused = findNonList(configs, dynamicBrokerConfigs);
  if (misused !== undefined) {
    return outcome(
      code.INVALID_CONFIG,
      `Config value ${operationOf(misused)} is not allowed for config key: ${misused.name}`,
    );
  }
  const target = name === '' ? null : brokerId;
  const after = applied(
    configs,
    api === 'alterConfigs' ? undefined : controller.configs.dynamicOf(target),
    dynamicBrokerConfigs,
  );
  const error = findBrokerConfigError(after);
  if (error !== null) return invalid(error);
  if (target !== null && after.has('min.insync.replicas'))
    return outcome(code.INVALID_CONFIG, 'Broker-level min.insync.replicas cannot be altered while ELR is enabled.');
  if (!validateOnly) controller.setBrokerConfigs(target, after);
  return outcome(code.NONE);
}

type Definitions = ReadonlyMap<string, ConfigDefinition>;

/** The first list operation on a config that is not a list. */
const findNonList = (entries: readonly ConfigEntry[], definitions: Definitions): ConfigEntry | undefined =>
  entries.find(
    ({ name, configOperation = set }) => configOperation >= append && definitions.get(name)?.type !== 'list',
  );

const operationOf = ({ configOperation }: ConfigEntry): string => (configOperation === append ? 'append' : 'subtract');

function applied(entries: readonly ConfigEntry[], before: Configs | undefined, definitions: Definitions): Configs {
  const after = new Map(before);
  for (const { name, value, configOperation = set } of entries) {
    if (configOperation === remove) after.delete(name);
    else if (configOperation === set) after.set(name, value!);
    else {
      const items = itemsOf(after.get(name) ?? definitions.get(name)!.default!);
      const given = itemsOf(value!);
      const result =
        configOperation === append ? new Set([...items, ...given]) : items.filter((item) => !given.includes(item));
      after.set(name, [...result].join(','));
    }
  }
  return after;
}
