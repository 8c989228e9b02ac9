import type { DedupHooks } from '@sendonce/consumer-dedup';
import type { ProducerHooks } from '@sendonce/producer-core';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import { Narration } from '../narration/narration.ts';
import type { ChapterHeading, ScriptItem } from '../narration/script.ts';

export interface Scene {
  readonly title: string;
  /** Plays on another clock, and the stage's stands still: for real input and output, and for the stories of the page. */
  readonly hasOwnClock?: true;
  /** Plays the scene on the stage's runtime, and checks what it claims. */
  readonly play: (stage: Stage) => Promise<void>;
  /** Plays after the scene, while the stage's clock stands still, so it can wait for a module to load. */
  readonly ending?: (stage: Stage) => Promise<void>;
}

/** A scene at its position in the walkthrough. */
export type Chapter = Scene & ChapterHeading;

/** Hooks for the scene's producers and deduplicators. */
export interface StageHooks {
  readonly producer: ProducerHooks;
  readonly dedup: DedupHooks;
}

const nobody: StageHooks = { producer: {}, dedup: {} };

/** What a scene plays on: virtual time, and a script that is shown to the reader afterwards. */
export class Stage extends Narration {
  readonly seed: number;
  readonly runtime: SimulatedRuntime;
  readonly script: readonly ScriptItem[];
  readonly hooks: StageHooks;

  constructor(
    seed: number,
    hooksOn: (runtime: SimulatedRuntime) => StageHooks = () => nobody,
    show: (item: ScriptItem) => void = () => {},
  ) {
    const script: ScriptItem[] = [];
    super((item) => {
      script.push(item);
      show(item);
    });
    this.script = script;
    this.seed = seed;
    this.runtime = createSimulatedRuntime({ seed, ties: 'fifo' });
    this.hooks = hooksOn(this.runtime);
  }

  /** Lets virtual time pass. */
  wait(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.runtime.schedule(durationMs, resolve));
  }
}

/** Plays a scene to its end, and returns its script. */
export async function playScene(
  scene: Scene,
  seed: number,
  hooksOn?: (runtime: SimulatedRuntime) => StageHooks,
): Promise<readonly ScriptItem[]> {
  const stage = new Stage(seed, hooksOn);
  await playOn(stage, scene);
  return stage.script;
}

/** Plays a scene, and streams its script while it runs, so that a reader has something to read meanwhile. */
export function streamScene(scene: Scene, seed: number): ReadableStream<ScriptItem> {
  return new ReadableStream({
    start: (reader) => {
      const stage = new Stage(seed, undefined, (item) => reader.enqueue(item));
      playOn(stage, scene)
        .then(() => reader.close())
        .catch((error: unknown) => reader.error(error));
    },
  });
}

/** A scene that throws has failed, and its script so far is kept. */
async function playOn(stage: Stage, scene: Scene): Promise<void> {
  try {
    const playing = scene.play(stage);
    await (scene.hasOwnClock ? playing : stage.runtime.runUntilSettled(playing));
    await scene.ending?.(stage);
  } catch (error) {
    const { name, message } = error as Error;
    stage.check('the scene came to its end', false, `${name}: ${message}`);
  }
}
