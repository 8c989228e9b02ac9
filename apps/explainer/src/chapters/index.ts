import { breakIt, opening } from './double-payment.ts';
import { lab, running } from './running-it.ts';
import type { Scene } from './scene.ts';
import {
  businessKey,
  five,
  forgotten,
  late,
  leaderDies,
  notebook,
  order,
  restart,
  timeRunsOut,
  transaction,
  uncleanElection,
} from './worked-example.ts';

/** Its first scene gives it its name. */
export interface Chapter {
  readonly scenes: readonly Scene[];
}

export const chapters: readonly Chapter[] = [
  { scenes: [opening, breakIt] },
  { scenes: [notebook] },
  { scenes: [order, late] },
  { scenes: [five] },
  { scenes: [leaderDies, uncleanElection] },
  { scenes: [timeRunsOut, forgotten] },
  { scenes: [restart, businessKey] },
  { scenes: [transaction] },
  { scenes: [running] },
  { scenes: [lab] },
];
