/**
 * A TCP proxy between two processes that simulates network failures. It has three states:
 *
 *   open      data is forwarded, each chunk after a delay
 *   silent    connections stay open, but data is held back until the link is open again
 *   refused   existing and new connections are closed
 */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { Transform } from "node:stream";
import { scenarioPause } from "./scenario-pause.ts";

export type LinkState = "open" | "silent" | "refused";

export class NetworkLink {
  /** The delay added to each chunk of data. */
  delayMs = 0;
  readonly #listener = createServer((client) => void this.#relay(client));
  readonly #sockets = new Set<Socket>();
  readonly #port: number;
  #state: LinkState = "open";
  #opened = Promise.resolve();
  #open = (): void => {};

  private constructor(port: number) {
    this.#port = port;
  }

  /** Creates a link to a port on 127.0.0.1. */
  static async to(port: number): Promise<NetworkLink> {
    const link = new NetworkLink(port);
    link.#listener.listen(0, "127.0.0.1");
    await once(link.#listener, "listening");
    // A link left open by a failed test must not keep the process alive.
    link.#listener.unref();
    return link;
  }

  /** The address that clients connect to. */
  get address(): string {
    return `127.0.0.1:${(this.#listener.address() as AddressInfo).port}`;
  }

  get state(): LinkState {
    return this.#state;
  }

  set state(state: LinkState) {
    this.#open();
    this.#state = state;
    if (state === "silent") {
      this.#opened = new Promise((resolve) => {
        this.#open = resolve;
      });
    }
    if (state === "refused") for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.state = "refused";
    this.#listener.close();
  }

  async #relay(client: Socket): Promise<void> {
    this.#add(client);
    await this.#arrives();
    if (client.destroyed) return;
    const server = connect(this.#port, "127.0.0.1");
    this.#add(server);
    this.#pass(client, server);
    this.#pass(server, client);
  }

  /** Forwards the data and the end of the stream from `source` to `target`. */
  #pass(source: Socket, target: Socket): void {
    const wire = new Transform({
      transform: (piece, _encoding, done) => {
        void this.#arrives().then(() => done(null, piece));
      },
    });
    source.pipe(wire).pipe(target);
    // pipe() does not end its destination when the source socket is reset.
    source.on("close", () => void this.#arrives().then(() => wire.end()));
  }

  async #arrives(): Promise<void> {
    if (this.delayMs > 0) await scenarioPause(this.delayMs);
    while (this.#state === "silent") await this.#opened;
  }

  #add(socket: Socket): void {
    if (this.#state === "refused") socket.destroy();
    this.#sockets.add(socket);
    socket.setNoDelay(true);
    socket.on("error", () => {});
    socket.on("close", () => this.#sockets.delete(socket));
  }
}
