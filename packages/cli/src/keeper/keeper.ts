/**
 * The keeper runs a workspace's servers for as long as a `sendonce dev` is connected to it. The first `dev` starts it, and it ends with the
 * last. Servers inside the first terminal would take a second service down with them.
 *
 * It has a process group of its own, so Ctrl-C reaches only the service, which closes while its servers still run. A killed terminal's
 * connection ends too, so the keeper always learns of it, and ends that terminal's command. The keeper listens until its servers have
 * stopped, since its socket is the folder's lock. A `dev` that comes meanwhile is turned away, and tries again.
 */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { ConfigError } from '@sendonce/foundation';
import { listenAsKeeper } from '../dev/keeper-socket.ts';
import { Line } from '../dev/line.ts';
import type { Attach, Farewell, Notice, Service, Welcome } from '../dev/messages.ts';
import { endProcesses, type KnownProcess } from '../dev/processes.ts';
import { clauseOf } from '../model/error-clause.ts';
import { isInvalidInput } from '../model/session.ts';
import { type Servers, withServers } from './servers.ts';
import { deleteData } from './state.ts';

/** The terminal that has started the keeper may be killed before it connects. */
const waitForFirstMs = 15_000;
/** The reason of an ordinary stop. */
const unused = Symbol('unused');

class Keeper {
  readonly #stop = new AbortController();
  /** The terminals that use the servers, each with its command's processes. */
  readonly #attached = new Map<Line, readonly KnownProcess[]>();
  /** The terminals that are waiting to hear that the servers have stopped. */
  readonly #leaving: Line[] = [];
  #servers: Promise<Servers> | null = null;
  #stopped: Promise<void> = Promise.resolve();

  /** Resolves when the servers have stopped, or at once if the folder has another keeper. */
  async run(): Promise<void> {
    const stop = this.#stop;
    const stopping = once(stop.signal, 'abort');
    const serve = (line: Line): void => void this.#serve(line).catch((error: unknown) => stop.abort(error));
    if (!(await listenAsKeeper(createServer({ allowHalfOpen: true }, (socket) => serve(new Line(socket)))))) return;
    setTimeout(() => this.#attached.size === 0 && stop.abort(unused), waitForFirstMs);
    for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'])
      process.on(name, () => stop.abort(new Error(`Their process has received ${name}.`)));
    await stopping;
    await this.#stopped;
    const { reason } = stop.signal;
    const farewell: Farewell = { others: 0, ...(reason !== unused && { error: clauseOf(reason) }) };
    // These connections end with this process.
    for (const line of [...this.#leaving, ...this.#attached.keys()]) line.send(farewell);
  }

  async #serve(line: Line): Promise<void> {
    const request = await line.next<Attach>();
    if (request?.service !== undefined && !this.#stop.signal.aborted) return this.#keepFor(line, request.service);
    const servers = request === null ? null : await this.#servers?.catch(() => null);
    if (servers && !this.#stop.signal.aborted) line.send(servers.addresses());
    line.socket.end();
  }

  async #keepFor(line: Line, service: Service): Promise<void> {
    this.#attached.set(line, []);
    // The terminal may leave before it is answered.
    void this.#welcome(service).then((welcome) => this.#attached.has(line) && line.send(welcome));
    for (let notice = await line.next<Notice>(); notice !== null; notice = await line.next<Notice>()) {
      if (notice.processes !== undefined) this.#attached.set(line, notice.processes);
      await (await this.#servers)?.hear(notice);
    }
    await endProcesses(this.#attached.get(line)!);
    this.#attached.delete(line);
    if (this.#attached.size > 0 && !this.#stop.signal.aborted) {
      line.send({ others: this.#attached.size } satisfies Farewell);
      line.socket.end();
      return;
    }
    this.#leaving.push(line);
    this.#stop.abort(unused);
  }

  async #welcome({ reset, programs }: Service): Promise<Welcome> {
    try {
      if (reset && this.#servers !== null)
        throw new ConfigError('Stop every other "sendonce dev" of this workspace before --reset.', ['--reset']);
      if (reset) deleteData();
      this.#servers ??= this.#start();
      return await (await this.#servers).join(programs);
    } catch (error) {
      return { error: clauseOf(error), isInvalid: isInvalidInput(error) };
    }
  }

  #start(): Promise<Servers> {
    const { signal } = this.#stop;
    return new Promise((started, failed) => {
      this.#stopped = withServers(this.#stop, async (servers) => {
        started(servers);
        if (!signal.aborted) await once(signal, 'abort');
        // If the keeper was told to stop, the services still close before their servers.
        await Promise.all(Array.from(this.#attached.values(), (processes) => endProcesses(processes)));
      }).catch(failed);
    });
  }
}

/** Keeps the servers of the working directory. */
export const keep = (): Promise<void> => new Keeper().run();
