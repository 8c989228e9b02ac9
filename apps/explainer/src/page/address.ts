import type { Scene } from '../chapters/scene.ts';
import { type Fault, overtimeMsMax } from '../story/story.ts';

/** Where a visitor is, as the address says it: `#break-it/3.25?numbers=off&lose-reply=4@5200`. */
export interface Route {
  readonly scene: Scene;
  /** Which sentence, from 0. A fraction says how much of that sentence's time has passed. */
  readonly moment: number;
  readonly numbers: boolean;
  /** What the visitor broke. */
  readonly faults: readonly Fault[];
}

export function addressOf({ scene, moment, numbers, faults }: Route, isPaused = false): string {
  const words = [...(isPaused ? ['paused'] : []), ...(numbers ? [] : ['numbers=off'])];
  for (const fault of faults) {
    const { what, atMs } = fault;
    const whom = 'nth' in fault ? fault.nth : 'brokerId' in fault ? fault.brokerId : 0;
    words.push(`${what}=${whom}@${Math.round(atMs)}`);
  }
  return `#${scene.id}${moment > 0 ? `/${moment}` : ''}${words.length > 0 ? `?${words.join('&')}` : ''}`;
}

/** Whether the address was written while the film was paused. */
export const isPausedAt = (address: string): boolean => new URLSearchParams(address.split('?')[1]).has('paused');

/** The fault, if the visitor can cause it in this scene; otherwise null. */
function faultIn({ story, view }: Scene, what: string, value: string): Fault | null {
  const [whom = Number.NaN, atMs = Number.NaN] = value.split('@').map(Number);
  if (!Number.isSafeInteger(whom) || !(atMs >= 0 && atMs <= story.lengthMs + overtimeMsMax)) return null;
  const can = (kind: Scene['view']['targets'][number]): boolean => view.targets.includes(kind);
  if (what === 'restart-service' && can('service')) return { what, atMs };
  if (whom < 1) return null;
  if (what === 'lose-request' && can('request')) return { what, nth: whom, atMs };
  if (what === 'lose-reply' && can('reply')) return { what, nth: whom, atMs };
  if (what === 'kill-broker' && can('broker') && whom <= story.brokers) return { what, brokerId: whom, atMs };
  return null;
}

/** What an address does not say, or says wrongly, is left out: a link may be cut on its way, and older than the page. */
export function routeOf(address: string, scenes: readonly Scene[]): Route {
  const [path = '', query = ''] = address.replace(/^#/, '').split('?');
  const [id = '', moment = '0'] = path.split('/');
  const scene = scenes.find((each) => each.id === id) ?? scenes[0]!;
  const words = [...new URLSearchParams(query)];
  return {
    scene,
    moment: Math.max(0, Number(moment) || 0),
    numbers: !(scene.hasSwitch && words.some(([what, value]) => what === 'numbers' && value === 'off')),
    faults: words.flatMap(([what, value]) => faultIn(scene, what, value) ?? []),
  };
}
