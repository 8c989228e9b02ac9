import { loggedError, masked, reasonOf } from '@sendonce/foundation';
import type { Consumer, ConsumerRunConfig, Logger } from 'kafkajs-original';
import { nonRetriable } from '../errors.ts';
import { Instrumentation } from '../events.ts';
import { type CommittedOffsets, errors, consumerEvents as events } from '../original.ts';
import { checkSelections, readCommit, readRunConfig, readSeek, readSubscription } from './arguments.ts';
import type { ConsumerSettings } from './config.ts';
import { Connection } from './connection.ts';
import { asNonRetriable, type Crash, isRestartable } from './failures.ts';
import { Run } from './run.ts';

/** kafkajs's consumer API. A plain object of closures, because applications destructure it and tracers overwrite its methods. */
export function createKafkajsConsumer(
  settings: ConsumerSettings,
  logger: Logger,
  committed: CommittedOffsets,
): Consumer {
  const { groupId, retry } = settings;
  const emitter = new Instrumentation('consumer', settings.transport.clientId, logger);
  /** Whether each subscribed topic is read from its beginning. */
  const topics = new Map<string, boolean>();
  let connection: Connection | null = null;
  let run: Run | null = null;
  let restartTimer: NodeJS.Timeout | undefined;
  let stopCalls = 0;

  function connected(): Connection {
    connection ??= new Connection(settings, emitter.onRequest);
    return connection;
  }

  function running(): Run {
    if (run === null) throw nonRetriable('Consumer group was not initialized, consumer#run must be called first');
    return run;
  }

  async function start(config: ConsumerRunConfig): Promise<void> {
    if (run !== null) {
      logger.warn('consumer#run was called, but the consumer is already running', { groupId });
      return;
    }
    logger.info('Starting', { groupId });
    const onCrash = (error: Crash, drained: Promise<void>): Promise<void> => crash(error, drained, config);
    run = new Run({ settings, config, topics, connection: connected(), committed, emitter, logger, onCrash });
    await run.start();
  }

  async function stop(): Promise<void> {
    stopCalls++;
    clearTimeout(restartTimer);
    const stopping = run;
    // A run closes its connection, since its pending polls would delay the next run's requests.
    if (stopping?.isRunning) connection = null;
    await stopping?.stop();
    if (stopping !== null && stopping === run) {
      run = null;
      emitter.emit(events.STOP);
    }
    logger.info('Stopped', { groupId });
  }

  async function disconnect(): Promise<void> {
    await stop();
    // A listener of STOP may have started another run.
    const closing = run === null ? connection : null;
    if (closing !== null) connection = null;
    await closing?.close();
    emitter.emit(events.DISCONNECT);
  }

  async function crash(error: Crash, drained: Promise<void>, config: ConsumerRunConfig): Promise<void> {
    const { name, retryCount } = error;
    const line = `Crash: ${name}: ${reasonOf(error)}`;
    logger.error(line, { groupId, retryCount, stack: loggedError(error, line).stack });
    let ownStopCalls = stopCalls;
    await drained;
    // Otherwise the application has stopped it meanwhile, and may have started another run.
    if (stopCalls === ownStopCalls) {
      ownStopCalls++;
      await disconnect();
    }
    const restart = isRestartable(error) && (await wantsRestart(error)) && stopCalls === ownStopCalls;
    emitter.emit(events.CRASH, { error, groupId, restart });
    if (!restart || stopCalls !== ownStopCalls) return;
    const retryTime = error.retryTime || retry.initialRetryTime;
    logger.error(`Restarting the consumer in ${retryTime}ms`, { retryCount, retryTime, groupId });
    restartTimer = setTimeout(() => void start(config), retryTime);
  }

  async function wantsRestart(error: Error): Promise<boolean> {
    try {
      return !retry.restartOnFailure || Boolean(await retry.restartOnFailure(error));
    } catch (thrown) {
      const details = { error: masked(String(thrown)), cause: reasonOf(error), groupId };
      logger.error(
        'Caught error when invoking user-provided "restartOnFailure" callback. Defaulting to restarting.',
        details,
      );
      return true;
    }
  }

  return {
    async connect() {
      if (await connected().connect()) emitter.emit(events.CONNECT);
    },
    disconnect,

    async subscribe(subscription) {
      if (run !== null) throw nonRetriable('Cannot subscribe to topic while consumer is running');
      const subscribed = readSubscription(subscription);
      const fromBeginning = Boolean(subscription.fromBeginning);
      // At once, since applications call run() without awaiting this.
      for (const topic of subscribed) if (typeof topic === 'string') topics.set(topic, fromBeginning);
      for (const topic of await connected().resolveTopics(subscribed)) topics.set(topic, fromBeginning);
    },

    stop,

    async run(config = {}) {
      await start(readRunConfig(config));
    },

    async commitOffsets(offsets = []) {
      const commits = offsets.map(readCommit);
      await running()
        .offsets.commitUnlessInterrupted(commits)
        .catch((error: Error) => {
          throw error instanceof errors.KafkaJSProtocolError ? asNonRetriable(error) : error;
        });
    },

    seek(given) {
      const position = readSeek(given);
      running().seek(position);
    },

    describeGroup: () => (run?.connection ?? connected()).describeGroup(),

    pause(selections = []) {
      checkSelections(selections, 'pause');
      running().setPaused(selections, true);
    },

    paused: () => run?.paused() ?? [],

    resume(selections = []) {
      checkSelections(selections, 'resume');
      running().setPaused(selections, false);
    },

    on: emitter.on,
    events,
    logger: () => logger,
  };
}
