import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { compileCache } from '@sendonce/test-services/node-processes';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { startMockCollector } from '../src/traces/otlp/mock-collector.testkit.ts';

// These tests show what the two commands do with the OTEL_ variables of a user's shell.

vi.setConfig({ testTimeout: 120_000 });

interface Ended {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

interface OtlpSpan {
  readonly traceId: string;
  readonly name: string;
  readonly attributes: readonly { key: string; value: { boolValue?: boolean } }[];
}

/** The process inherits no variable, so it finds neither the developer's collector nor Java. */
async function run(file: string, args: readonly string[], env: Record<string, string>): Promise<Ended> {
  const path = join(import.meta.dirname, '../src', file);
  const child = spawn(process.execPath, ['--conditions=@sendonce/source', path, ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...compileCache, PATH: '/nowhere', ...env },
  });
  onTestFinished(() => void child.kill());
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
  return { status: child.exitCode, stdout, stderr };
}

describe('the walkthrough', () => {
  it('draws the same trace and sends nothing, whatever the variables say', async () => {
    const { origin, requests } = await startMockCollector();
    const exporting = {
      OTEL_EXPORTER_OTLP_ENDPOINT: origin,
      OTEL_EXPORTER_ZIPKIN_ENDPOINT: origin,
      OTEL_TRACES_EXPORTER: 'otlp,zipkin,console',
      OTEL_METRICS_EXPORTER: 'otlp,console',
      OTEL_LOGS_EXPORTER: 'otlp,console',
      OTEL_NODE_EXPERIMENTAL_SDK_METRICS: 'true',
      OTEL_LOG_LEVEL: 'all',
      OTEL_CONFIG_FILE: '/nowhere.yaml',
      OTEL_SEMCONV_STABILITY_OPT_IN: 'messaging',
    };
    const silencing = {
      OTEL_EXPORTER_OTLP_ENDPOINT: origin,
      OTEL_SDK_DISABLED: 'true',
      OTEL_TRACES_SAMPLER: 'always_off',
      OTEL_PROPAGATORS: 'none',
      OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT: '1',
      OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT: '1',
    };
    const chapter = (environment: Record<string, string>): Promise<Ended> =>
      run('main.ts', ['--chapter', '3'], environment);

    const plain = await chapter({});
    expect(plain).toMatchObject({ status: 0, stderr: '' });
    expect(plain.stdout.split('\n').filter((line) => /[█░]/.test(line))).toEqual([
      '  send payments         ████████████████████████████████  1210 ms  sendonce.retried=true',
      '    produce payments     ███████████████████████████████  1160 ms  its batch',
      '      attempt payments   ░░░░░░░░░░░░░░░░░░░░░░░░░░░      1000 ms  failed: REQUEST_TIMEOUT',
      '      attempt payments                                 █    50 ms  the retry',
      '    process payments       ████                            150 ms  the handler',
    ]);
    expect(await chapter(exporting)).toEqual(plain);
    expect(await chapter(silencing)).toEqual(plain);
    expect(requests).toEqual([]);
  });
});

describe('demo:traces with an endpoint', () => {
  it('sends every span there, prints searches that match them, and exits', async () => {
    const { origin, requests } = await startMockCollector();
    const { status, stdout, stderr } = await run('traces.ts', [], {
      OTEL_EXPORTER_OTLP_ENDPOINT: `${origin.replace('//', '//me:secret@')}/`,
      OTEL_EXPORTER_OTLP_HEADERS: 'api-key=secret',
      OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
      OTEL_EXPORTER_OTLP_TIMEOUT: '60000',
      OTEL_SDK_DISABLED: 'true',
      OTEL_TRACES_SAMPLER: 'always_off',
      OTEL_SERVICE_NAME: 'another',
    });
    expect([status, stderr]).toEqual([0, '']);
    expect(stdout).not.toContain('secret');
    expect(new Set(requests.map(({ path }) => path))).toEqual(new Set(['/v1/traces']));

    const resources = requests.flatMap(({ body }) => JSON.parse(String(body)).resourceSpans ?? []);
    const spans: OtlpSpan[] = resources.flatMap(({ scopeSpans }) => scopeSpans).flatMap((scope) => scope.spans);
    expect(stdout).toContain(`Sending ${spans.length.toLocaleString('en-US')} spans.\n${origin} has accepted all`);
    const [, attempts, traceId] = /took (\d+) attempts.*\n +trace ID (\w+)/.exec(stdout) ?? [];
    const trace = spans.filter((span) => span.traceId === traceId);
    expect(trace.filter(({ name }) => name === 'attempt payments')).toHaveLength(Number(attempts));
    expect(stdout).toContain('service payments-demo, attribute sendonce.retried=true');
    expect(resources[0].resource.attributes).toEqual([
      { key: 'service.name', value: { stringValue: 'payments-demo' } },
    ]);
    expect(trace.flatMap(({ attributes }) => attributes)).toContainEqual({
      key: 'sendonce.retried',
      value: { boolValue: true },
    });
  });

  it('fails before the chaos run if the endpoint does not respond', async () => {
    const { origin } = await startMockCollector(() => {});
    const { status, stdout, stderr } = await run('traces.ts', [], {
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${origin}/v1/traces`,
      OTEL_EXPORTER_OTLP_TIMEOUT: '100',
    });
    expect(stderr).toMatch(/did not respond within 100 ms.*unset OTEL_EXPORTER_OTLP_TRACES_ENDPOINT\.\n$/s);
    expect(stdout).not.toContain('Playing');
    expect(status).toBe(1);
  });

  it('prints no search if the spans are refused', async () => {
    const { origin } = await startMockCollector((response, number) =>
      response.writeHead(number === 1 ? 200 : 500).end(),
    );
    const { status, stdout, stderr } = await run('traces.ts', [], {
      OTEL_EXPORTER_OTLP_ENDPOINT: origin,
      OTEL_EXPORTER_OTLP_TIMEOUT: '60000',
    });
    expect(stderr).toContain('HTTP 500');
    expect(stdout).toMatch(/Sending [\d,]+ spans\.\n$/);
    expect(status).toBe(1);
  });

  it('refuses a malformed URL in one line', async () => {
    expect(await run('traces.ts', [], { OTEL_EXPORTER_OTLP_ENDPOINT: 'not a URL' })).toEqual({
      status: 1,
      stdout: '',
      stderr: expect.stringMatching(/^OTEL_EXPORTER_OTLP_ENDPOINT must be a URL.*\n$/),
    });
  });
});
