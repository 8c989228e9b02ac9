/** The command of the payment chaos test; see `run.ts`. */
import { argumentsOr } from '../../arguments.ts';
import { runPaymentsChaos } from './run.ts';

const usage = 'usage: npm run payments -w tests/chaos -- [--minutes 2] [--rate 20] [--seed 1]';
const { values } = argumentsOr(usage, {
  options: {
    minutes: { type: 'string', default: '2' },
    rate: { type: 'string', default: '20' },
    seed: { type: 'string', default: '1' },
  },
});
const [minutes, rate, seed] = [values.minutes, values.rate, values.seed].map(Number) as [number, number, number];
if (!(minutes > 0 && rate > 0 && rate <= 1_000 && Number.isInteger(seed))) {
  console.error(usage);
  process.exit(2);
}
const say = (line: string): void =>
  console.log(`${String(Math.round(performance.now() / 1_000)).padStart(5)} s  ${line}`);
const stop = new AbortController();
const onStart = (): AbortSignal => {
  process.once('SIGINT', () => {
    say('stopping; Ctrl-C again ends the run without an audit');
    stop.abort();
  });
  return stop.signal;
};

const { findings, figures, faults } = await runPaymentsChaos({ minutes, rate, seed, say, onStart });
console.table(figures);
console.table(faults);
if (Object.keys(findings).length === 0) {
  console.log('Each payment was charged, booked and receipted once.');
  if (stop.signal.aborted) process.exitCode = 130;
} else {
  console.dir({ FAILED: findings }, { depth: null, maxArrayLength: 10 });
  process.exitCode = 1;
}
