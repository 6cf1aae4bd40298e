/**
 * Answers health probes on the HTTP address during a slow start or stop, when no listener does.
 * Without it, a liveness probe would kill a long recovery again and again.
 *
 *   quick ── PROBE_RESPONDER_DELAY_MS ──> slow: probe-responder.ts answers ── ready() ──> the listener serves
 *     └── ready() ─────────────────────────────────────────────────────────┘
 *
 * A quick start answers nothing early, because scripts take any response from /health for
 * readiness. Connections to a port that is already open wait meanwhile.
 */
import type { Socket } from "node:net";
import type { Timer } from "../ports/clock.ts";
import { listenAddressesOf } from "../protocols/http/tls-connection-acceptor.ts";
import { openPort } from "../protocols/open-port.ts";
import type {
  ConnectionAcceptor,
  ListeningPort,
  PortOpener,
  PortAddress,
} from "../protocols/open-port.ts";
import { createProbeResponder } from "./probe-responder.ts";
import type { ProbeResponder, ProbeResponderOptions } from "./probe-responder.ts";

export const PROBE_RESPONDER_DELAY_MS = 1_000;
const WAITING_MAX = 511;

export class HealthProbePort {
  readonly #options: ProbeResponderOptions;
  readonly #waiting = new Map<Socket, () => void>();
  #state: "quick" | "slow" | "ready" = "quick";
  #timer: Timer;
  /**
   * The address to bind after PROBE_RESPONDER_DELAY_MS. Undefined if there is none or the server
   * has claimed the port.
   */
  #address: PortAddress | undefined;
  #opened: Promise<ListeningPort | undefined> = Promise.resolve(undefined);
  #acceptor: ConnectionAcceptor | undefined;
  #responder: ProbeResponder | undefined;

  constructor(address: PortAddress | undefined, options: ProbeResponderOptions) {
    this.#options = options;
    // Do not bind port 0 early, because no probe can know the chosen port before the server is
    // ready.
    this.#address = address?.port === 0 ? undefined : address;
    this.#timer = options.clock.after(PROBE_RESPONDER_DELAY_MS, () => this.#startAnswering());
  }

  /**
   * Handles an HTTP connection: sends a probe response, or calls `serve` once the server is ready.
   */
  admit(socket: Socket, serve: () => void): void {
    if (this.#state === "ready") return serve();
    socket.on("error", () => {});
    if (this.#state === "slow") return this.#answer(socket);
    if (this.#waiting.size >= WAITING_MAX) return void socket.destroy();
    return void this.#waiting.set(socket, serve);
  }

  /** Opens the HTTP port for the server. If it is open already, no connection is lost. */
  readonly openPort: PortOpener = async (address, acceptor) => {
    const opened = await this.#claim();
    this.#acceptor = acceptor;
    const { host, port, close } = opened ?? (await this.#listen(address));
    return { host, port, close: () => (this.#responder?.close(), close()) };
  };

  /**
   * Returns a function with which the HTTP listener takes over the bound port, or undefined if the
   * listener must bind the port itself.
   */
  async handOver(): Promise<PortOpener | undefined> {
    if ((await this.#claim()) === undefined) return undefined;
    return async (address, acceptor) => {
      return { ...(await this.openPort(address, acceptor)), host: address.host };
    };
  }

  /** Closes the port, so that a server can bind it itself and pass its connections to admit(). */
  async release(): Promise<void> {
    const closed = (await this.#claim())?.close();
    this.#responder?.close();
    this.#responder = undefined;
    await closed;
  }

  ready(): void {
    this.#state = "ready";
    this.#timer.cancel();
    for (const [socket, serve] of this.#waiting) if (!socket.destroyed) serve();
    this.#waiting.clear();
  }

  #claim(): Promise<ListeningPort | undefined> {
    this.#address = undefined;
    return this.#opened;
  }

  #startAnswering(): void {
    this.#state = "slow";
    for (const socket of this.#waiting.keys()) if (!socket.destroyed) this.#answer(socket);
    this.#waiting.clear();
    if (this.#address === undefined) return;
    // Retry, because a stopping server may still hold the port. A starting server reports bind
    // errors.
    this.#opened = this.#listen(this.#address).catch(() => {
      this.#timer = this.#options.clock.after(PROBE_RESPONDER_DELAY_MS, () => {
        if (this.#state === "slow") this.#startAnswering();
      });
      return undefined;
    });
  }

  #answer(socket: Socket): void {
    (this.#responder ??= createProbeResponder(this.#options)).answer(socket);
  }

  /**
   * Binds each address of a host such as "localhost". As in the HTTP listener, only the first must
   * work.
   */
  async #listen({ host, port }: PortAddress): Promise<ListeningPort> {
    const acceptor: ConnectionAcceptor = {
      accept: (socket) => this.admit(socket, () => this.#acceptor?.accept(socket)),
      acceptRelayed: (connection) => this.#acceptor?.acceptRelayed(connection),
    };
    const [first = host, ...more] = await listenAddressesOf(host);
    const main = await openPort({ host: first, port }, acceptor);
    const others = await Promise.all(
      more.map((each) => openPort({ host: each, port: main.port }, acceptor).catch(() => {})),
    );
    const close = async (): Promise<void> => {
      await Promise.all([main, ...others].map(async (each) => each?.close()));
    };
    return { ...main, close };
  }
}
