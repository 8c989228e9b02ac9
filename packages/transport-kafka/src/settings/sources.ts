// Settings come in three layers: a command's flags, the options, and the variables. Each layer may name a properties file, which ranks
// directly below it, and only the first file that is named supplies settings.
//
// Merging the layers setting by setting would mix clusters: a second client with a partner's brokers would log in there with the password
// of the variables. So each source is for the brokers that it names. One that names none is for those of its layer, and else for those
// that its layer would reach without the layers above. If there are none either, `first-cluster.ts` decides.

import { dirname } from 'node:path';
import { ConfigError } from '@sendonce/foundation';
import { isMisdecoded, unquoted, variableIn } from '@sendonce/foundation/option-reader';
import type { KafkaTransportOptions } from '../options.ts';
import { fileSettings } from './file-settings.ts';
import { lastingPathOf, readPropertiesFileOf, textOf } from './files.ts';
import { parseProperties } from './properties.ts';
import { addressesOf, isSameCluster } from './same-cluster.ts';
import { refuse, type Setting, type Settings, unlessRefused, variableNames } from './setting.ts';

export type Variables = Readonly<Record<string, string | undefined>>;

/** Brokers, and the variable, property or option that names them. */
export interface NamedBrokers {
  readonly label: string;
  readonly brokers: KafkaTransportOptions['brokers'];
  /** Whether they are an earlier client's, which no setting names. */
  readonly isPresumed?: boolean;
}

export interface Source {
  /** How errors call it. */
  readonly name: string;
  readonly layer: 'flags' | 'options' | 'variables';
  readonly isFile: boolean;
  readonly settings: Settings;
  /** The brokers that it is for, unless they are the very ones in use, or any. */
  readonly meantFor: NamedBrokers | null;
  /** Whether those are another cluster's. Beside a `brokers` function, this presumes that it returns the next list that is named. */
  readonly isForeign: boolean;
}

interface Given {
  readonly flags: Variables;
  readonly brokers: NamedBrokers['brokers'] | undefined;
  readonly file: string | undefined;
  readonly env: Variables;
  /** The brokers that the variables are for if they name none. */
  readonly presumed: NamedBrokers | null;
}

interface Layer {
  readonly layer: Source['layer'];
  readonly name: string;
  readonly settings: Settings;
  readonly brokers: NamedBrokers | null;
  readonly path: Setting | undefined;
}

/**
 * Returns the brokers to use, and the sources by rank. That of the options has no settings, since options are no text.
 * @throws {ConfigError} if no source names brokers, or the file cannot be read.
 */
export function readSources(given: Given): { brokers: NamedBrokers['brokers']; sources: Source[] } {
  const layers = layersOf(given);
  const filed = layers.find(({ path }) => path);
  const properties = filed ? readProperties(filed.path!) : {};
  const inFile = brokersIn(properties, ' in the properties file');
  const inUse = layers.flatMap((each) => [each.brokers, each === filed ? inFile : null]);
  const [chosen, next] = inUse.filter((each) => each !== null);
  if (chosen === undefined) return refuseWithoutBrokers(properties);

  const ofLayers = layers.map((each) => each.brokers ?? (each === filed ? inFile : brokersOfUnusedFile(each.path)));
  const chosenLayer = ofLayers.indexOf(chosen);
  const target = addressesOf(
    (typeof chosen.brokers === 'function' ? (next ?? given.presumed ?? chosen) : chosen).brokers,
  );
  const placed = (named: NamedBrokers | null | undefined): Pick<Source, 'meantFor' | 'isForeign'> =>
    !named || named === chosen
      ? { meantFor: null, isForeign: false }
      : { meantFor: named, isForeign: !isSameCluster(addressesOf(named.brokers), target) };
  const sources = layers.flatMap((each, index): Source[] => {
    const { layer, name, settings } = each;
    const ofLayer = index < chosenLayer ? ofLayers[index] : ofLayers.slice(index).find((named) => named);
    const owner = ofLayer ?? (layer === 'variables' ? given.presumed : null);
    const direct = { layer, name, settings, isFile: false, ...placed(owner) };
    const file = { layer, name: 'the properties file', settings: properties, isFile: true };
    return each === filed ? [direct, { ...file, ...placed(inFile ?? ofLayer) }] : [direct];
  });
  return { brokers: chosen.brokers, sources };
}

/** Whether two sets of variables both name brokers, themselves or by their files, and those are of different clusters. */
export function nameOtherClusters(some: Variables, others: Variables): boolean {
  const [first, second] = [some, others].map(variableSettings);
  if (!first!.BROKERS && !second!.BROKERS && first!.PROPERTIES_FILE?.read() === second!.PROPERTIES_FILE?.read())
    return false;
  const [one, other] = [first!, second!].map((each) => brokersIn(each) ?? brokersOfUnusedFile(each.PROPERTIES_FILE));
  return Boolean(one && other && !isSameCluster(addressesOf(one.brokers), addressesOf(other.brokers)));
}

function layersOf({ flags, brokers, file, env }: Given): Layer[] {
  const ofVariables = (layer: Layer['layer'], name: string, variables: Variables): Layer => {
    const settings = variableSettings(variables);
    return { layer, name, settings, brokers: brokersIn(settings), path: settings.PROPERTIES_FILE };
  };
  return [
    ofVariables('flags', 'the flags', flags),
    {
      layer: 'options',
      name: '--config',
      settings: {},
      brokers: brokers === undefined ? null : { label: 'the option brokers', brokers },
      path: file ? { label: 'file', read: () => file } : undefined,
    },
    ofVariables('variables', 'the KAFKA_* variables', env),
  ];
}

/** A placeholder names no brokers. */
function brokersIn({ BROKERS: setting }: Settings, place = ''): NamedBrokers | null {
  const brokers = setting && unlessRefused(setting.read);
  return brokers ? { label: `${setting.label}${place}`, brokers } : null;
}

/** This file supplies no settings, but a password beside it is still for its brokers. If it cannot be read, they are unknown. */
function brokersOfUnusedFile(path: Setting | undefined): NamedBrokers | null {
  if (path === undefined) return null;
  const properties = lastingPathOf(path) && unlessRefused(() => readProperties(path));
  const label = path.label === 'file' ? 'the option propertiesFile' : path.label;
  const brokers = properties ? brokersIn(properties)?.brokers : [];
  return brokers === undefined ? null : { label, brokers };
}

function refuseWithoutBrokers(properties: Settings): never {
  // A placeholder has an error of its own.
  properties.BROKERS?.read();
  throw new ConfigError(
    'Set KAFKA_BROKERS to host:port. The option brokers works too, as does bootstrap.servers in the file that KAFKA_PROPERTIES_FILE names.',
    ['brokers'],
  );
}

function variableSettings(env: Variables): Settings {
  const entries = variableNames.flatMap((name) => {
    const label = `KAFKA_${name}`;
    const value = variableIn(env, label);
    return value === undefined ? [] : [[name, { label, read: () => checkedVariable(label, value) }]];
  });
  return Object.fromEntries(entries);
}

/** A loader such as `node --env-file` replaces what is not UTF-8, so the broker would get other credentials than the file has. */
function checkedVariable(label: string, value: string): string {
  if (!/USERNAME|PASSWORD|PASSPHRASE/.test(label) || !isMisdecoded(value)) return value;
  return refuse(label, 'has a character that could not be decoded. Save the file that sets it as UTF-8.');
}

function readProperties(path: Setting): Settings {
  const text = textOf(readPropertiesFileOf(path));
  const file = unquoted(path.read());
  return fileSettings(parseProperties(text, file, path.label), dirname(file));
}
