/**
 * The PromQL that the rules and the dashboard share.
 *
 * A counter's series appears with its first events already counted, so `rate` and `increase` miss them. To count those, a query must tell a new series
 * from one that only had no sample at the start of the window. It looks at `target_info`, which exporters write for every process, or at `up`:
 *
 * - The series had a sample: that is its earlier value.
 * - The process was scraped, and lacked the series: the series is new. An older sample is from before a restart.
 * - The process was not scraped: the earlier value is the series' last one within an hour. Without one, the series is new.
 *
 * A process that restarts at the same address and at once repeats its error has the same value as before. Only its new `service_instance_id`
 * tells that from a failed scrape. Behind a Collector that ID is the `instance` label, so its series are new anyway.
 *
 * A failed scrape or a restart also interrupts a gauge, which would resolve its alert and fire it again. `held` bridges that. `keep_firing_for`
 * would too, but Prometheus before 2.42 refuses a file that has it.
 *
 * To the shipped alerts, a process that Prometheus has not seen for an hour looks new, so its old errors alert once more. After a long gap
 * in scraping, check in the log when the errors happened.
 *
 * @limit Telemetry: If a process restarts and repeats an error between two scrapes, its counter looks unchanged. Give each process a
 * `service.instance.id`, so that the shipped alerts notice. Prometheus sees only the samples. Rates can still miss that error.
 *
 * @limit Telemetry: A failed scrape restarts the `for` period of an alert on a gauge, which delays the alert. Over OTLP, a crashed
 * process's gauges keep their values for five minutes. Prometheus sees only the samples. Also alert on processes that are down.
 */

/** The series of a metric under both of its names: the Collector and Prometheus's OTLP receiver append the unit. */
export function withUnit(metric: string, unit: 'seconds' | 'bytes', matchers = '', suffix = ''): string {
  return `{__name__=~"${metric}(_${unit})?${suffix}"${matchers === '' ? '' : `, ${matchers}`}}`;
}

/** Each series' value at the start of the window. A new series has none. */
function earlier(series: string, window: string): string {
  return `(${series} offset ${window}\nor last_over_time(${series}[1h] offset ${window}) unless on (job, instance) (target_info offset ${window} or up offset ${window} == 1))`;
}

/** The exact number of each series' events, for rare ones. It includes those that happened while the process could not be scraped. */
export function events(series: string, window: string): string {
  const latest = `last_over_time(${series}[${window}])`;
  const process = 'target_info{service_instance_id!=""}';
  // Processes may share an `instance` label. A new one beside an old one must not make the old one's series look new.
  const old = `${process} and last_over_time(${process}[1h] offset ${window})`;
  const ofNewProcess = `${series}\nand on (job, instance) (${process} unless on (job, instance) (${old}))`;
  // A negative difference shows a restart, too.
  return `${ofNewProcess}\nor ${latest}\n- ${earlier(series, window)} >= 0\nor ${latest}`;
}

/** `increase`, with a new series at its full value. Unlike `events`, it is an estimate, and adds up both sides of a restart. */
export function growth(series: string, window: string): string {
  return `last_over_time(${series}[${window}])\nunless ${earlier(series, window)}\nor increase(${series}[${window}])`;
}

/** Events per second over five minutes. */
export function rateBy(labels: string, series: string): string {
  return `sum by (${labels}) (\n${growth(series, '5m')}) / 300`;
}

/** A quantile over five minutes. `seriesOf` selects the histogram's `_bucket` or `_count` series. */
export function quantileBy(quantile: number, labels: string, seriesOf: (suffix: string) => string): string {
  const buckets = seriesOf('_bucket');
  // Looking back an hour in every bucket would read up to twenty times the samples.
  const isOld = earlier(seriesOf('_count'), '5m');
  return `histogram_quantile(${quantile}, sum by (${labels}, le) (\nlast_over_time(${buckets}[5m])\nunless ignoring (le) ${isOld}\nor increase(${buckets}[5m])))`;
}

/** `value`, or while `alert` fires, its worst within `window`. `labels` are those of `value`. */
export function held(alert: string, worst: 'max' | 'min', labels: string, value: string, window = '3m'): string {
  return `(${worst}_over_time((${value})[${window}:])\nand on (${labels}) ALERTS{alertname="${alert}", alertstate="firing"}\nor ${value})`;
}
