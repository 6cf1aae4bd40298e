/**
 * A TCP proxy between clients and a server. It can silently drop all traffic, as a failed network
 * does, or hold new connections until the server has moved to another address.
 */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import type { TestContext } from "node:test";

export class TcpRelay {
  readonly #listener = createServer((client) => void this.#relay(client));
  readonly #sockets = new Set<Socket>();
  #target: string | Promise<string>;
  #port = 0;
  #hasVanished = false;
  #isCut: (passing: Buffer) => boolean = () => false;
  #hidden: string | undefined;

  private constructor(target: string) {
    this.#target = target;
  }

  /** Relays to "host:port" until the test ends. */
  static async to(t: TestContext, target: string): Promise<TcpRelay> {
    const relay = new TcpRelay(target);
    relay.#listener.listen(0, "127.0.0.1");
    await once(relay.#listener, "listening");
    relay.#port = (relay.#listener.address() as AddressInfo).port;
    t.after(() => {
      relay.#listener.close();
      for (const socket of relay.#sockets) socket.destroy();
    });
    return relay;
  }

  /** The address that clients connect to. */
  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  /** Sends new connections to `target`. They wait until the promise resolves. */
  moveTo(target: Promise<string>): void {
    this.#target = target;
  }

  /** Refuses new connections. */
  refuse(): void {
    this.#listener.close();
  }

  /** Starts discarding all data, without closing any connection. */
  blackhole(): void {
    this.#hasVanished = true;
    for (const socket of this.#sockets) {
      socket.unpipe();
      socket.resume();
    }
  }

  /**
   * Closes a connection when `isCut` returns true for a chunk of its data. A matching request is
   * still forwarded, but a matching response is not. New connections work as usual.
   */
  cutWhen(isCut: (passing: Buffer) => boolean): void {
    this.#isCut = isCut;
  }

  /** Replaces the first letter of `word` with "X" in responses, so that the client ignores it. */
  hide(word: string): void {
    this.#hidden = word;
  }

  async #relay(client: Socket): Promise<void> {
    this.#add(client);
    if (this.#hasVanished) return void client.resume();
    const [host = "", port = ""] = (await this.#target).split(":");
    const server = connect(Number(port), host);
    this.#add(server);
    const cut = (passing: Buffer): void => {
      if (!this.#isCut(passing)) return;
      client.destroy();
      server.end();
    };
    client.pipe(server);
    client.on("data", cut);
    server.on("data", cut);
    server.on("data", (passing: Buffer) => {
      const at = this.#hidden === undefined ? -1 : passing.indexOf(this.#hidden);
      if (at >= 0) passing.write("X", at);
    });
    server.pipe(client);
    server.on("close", () => {
      if (!this.#hasVanished) client.destroy();
    });
  }

  #add(socket: Socket): void {
    this.#sockets.add(socket);
    socket.setNoDelay();
    socket.on("error", () => {});
  }
}
