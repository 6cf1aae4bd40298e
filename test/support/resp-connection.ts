/** A raw RESP connection for tests, which compares replies with the expected bytes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { RealClock } from "../../src/ports/real-clock.ts";

/** This timeout is generous because it only serves to end a test that has already failed. */
const replyTimeoutMs = 120_000;
const clock = new RealClock();

export class RespConnection {
  /** Resolves when the connection has closed. */
  readonly closed: Promise<void>;
  readonly #socket: Socket;
  #received = "";
  #ended = false;
  #wake: () => void = () => {};

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.setEncoding("latin1");
    socket.on("data", (text: string) => {
      this.#received += text;
      this.#wake();
    });
    socket.on("error", () => {});
    this.closed = new Promise((resolve) => {
      socket.on("close", () => {
        this.#ended = true;
        this.#wake();
        resolve();
      });
    });
  }

  static async open(port: number): Promise<RespConnection> {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    return new RespConnection(socket);
  }

  /** The received data that has not been consumed yet. */
  get received(): string {
    return this.#received;
  }

  /** Sends raw bytes. */
  send(bytes: string | Buffer): void {
    this.#socket.write(typeof bytes === "string" ? Buffer.from(bytes, "latin1") : bytes);
  }

  /** Sends commands, each an array of words or one line of words, in one write. */
  ask(...commands: readonly (string | readonly string[])[]): void {
    this.send(commands.map((each) => encodeRespRequest(each)).join(""));
  }

  /** Asserts that the next bytes to arrive equal `reply`, and consumes them. */
  async expect(reply: string): Promise<void> {
    await this.#receive(() => this.#received.length >= reply.length);
    assert.equal(this.#received.slice(0, reply.length), reply);
    this.#received = this.#received.slice(reply.length);
  }

  /** Consumes the next line and returns it without the CRLF. */
  async line(): Promise<string> {
    await this.#receive(() => this.#received.includes("\r\n"));
    const end = this.#received.indexOf("\r\n");
    const line = this.#received.slice(0, end);
    this.#received = this.#received.slice(end + 2);
    return line;
  }

  async lines(count: number): Promise<string[]> {
    const lines: string[] = [];
    while (lines.length < count) lines.push(await this.line());
    return lines;
  }

  /** Sends a command and checks its reply. */
  async check(command: string | readonly string[], reply: string): Promise<void> {
    this.ask(command);
    await this.expect(reply);
  }

  /** Waits for the given number of bytes and discards them. */
  async skip(bytes: number): Promise<void> {
    await this.#receive(() => this.#received.length >= bytes);
    assert.ok(this.#received.length >= bytes, `Only ${this.#received.length} bytes came`);
    this.#received = this.#received.slice(bytes);
  }

  /** Waits until the received data matches `pattern`, then consumes and returns all of it. */
  async match(pattern: RegExp): Promise<string> {
    await this.#receive(() => pattern.test(this.#received));
    assert.match(this.#received, pattern);
    const received = this.#received;
    this.#received = "";
    return received;
  }

  /** Asserts that the server closes the connection without sending more data. */
  async expectEnd(): Promise<void> {
    await this.#receive(() => this.#ended);
    assert.ok(this.#ended, "The server should have closed the connection");
    assert.equal(this.#received, "");
  }

  /** Closes the sending side of the connection. */
  end(): void {
    this.#socket.end();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(): void {
    this.#socket.destroy();
  }

  /** Waits for `done` on socket events. Polling would delay each of thousands of replies. */
  async #receive(done: () => boolean): Promise<void> {
    if (done() || this.#ended) return;
    await new Promise<void>((resolve) => {
      const timeout = clock.after(replyTimeoutMs, resolve);
      this.#wake = () => {
        if (!done() && !this.#ended) return;
        this.#wake = () => {};
        timeout.cancel();
        resolve();
      };
    });
  }
}

/** Encodes a command as an array of bulk strings. */
export function encodeRespRequest(command: string | readonly string[]): string {
  const words = typeof command === "string" ? command.split(" ") : command;
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
}
