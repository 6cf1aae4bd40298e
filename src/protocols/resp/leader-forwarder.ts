/**
 * Forwards the requests of a follower's connection to the leader: either a single request, or the
 * rest of the connection. relay.ts decides which requests need the leader.
 */
import type { ConnectionAllowance } from "../connection-allowance.ts";
import type { LeaderConnector } from "../leader-connector.ts";
import type { ClientSocket } from "../open-port.ts";
import type { SuspendableSocket } from "../suspendable-socket.ts";
import type { RespClient } from "./command.ts";
import type { RespRequest } from "./dispatch.ts";
import type { RequestParser } from "./parser.ts";
import { LeaderRelay, encodeRequest } from "./relay.ts";
import { errorReplyText } from "./reply-error.ts";
import type { ReplyWriter } from "./reply-writer.ts";

export interface LeaderForwarderDependencies {
  readonly client: RespClient;
  readonly socket: ClientSocket;
  readonly served: SuspendableSocket;
  readonly parser: RequestParser;
  readonly allowance: ConnectionAllowance;
  readonly reply: ReplyWriter;
  /** Suspends the connection's commands until the promise settles, and then calls `next`. */
  readonly wait: (promise: Promise<void>, next?: () => void) => void;
  /** Runs a request on this node. */
  readonly run: (request: RespRequest) => void;
  /** Called with the start offset of each reply that the forwarder has written. */
  readonly onReply: (start: number) => void;
  readonly isClosed: () => boolean;
}

export class LeaderForwarder {
  /** Whether the whole connection is being forwarded, so that this server must not close it. */
  ownsConnection = false;
  readonly #relay: LeaderRelay;
  readonly #leader: LeaderConnector;
  readonly #deps: LeaderForwarderDependencies;

  constructor(leader: LeaderConnector, deps: LeaderForwarderDependencies) {
    this.#relay = new LeaderRelay(leader);
    this.#leader = leader;
    this.#deps = deps;
  }

  /** Forwards or redirects a request that needs the leader. Returns false if it runs locally at once. */
  intercept(request: RespRequest): boolean {
    const { client, wait } = this.#deps;
    try {
      const isAlone = this.#relay.isForwardedAlone(request.spec, client);
      if (!isAlone && this.#relay.runsLocally(request.spec, request.args, client))
        return request.spec?.group === "event" && this.#waitsForEvents(request);
      wait(isAlone ? this.#forwardRequest(request) : this.#forwardConnection(request));
    } catch (error) {
      this.#replyWithError(error);
    }
    return true;
  }

  /** Refreshes the state of events. Returns true if that takes slices, and runs the request then. */
  #waitsForEvents(request: RespRequest): boolean {
    const refreshed = this.#leader.refresh("all");
    if (refreshed === undefined) return false;
    let next = (): void => this.#deps.run(request);
    const fail = (error: unknown): void => void (next = () => this.#replyWithError(error));
    this.#deps.wait(refreshed.catch(fail), () => next());
    return true;
  }

  /**
   * Records a command that succeeded on this follower, or forwards it if it failed here but could
   * succeed on the leader. `before` and `errors` are the writer's length and error count from
   * before the command.
   */
  afterLocalCommand(
    request: RespRequest,
    before: number,
    errors: number,
  ): Promise<void> | undefined {
    const { reply } = this.#deps;
    if (reply.errors === errors) {
      this.#relay.recordSuccess(request.spec, request.args);
      return undefined;
    }
    if (!this.#relay.shouldRetryOnLeader(request)) return undefined;
    reply.rewind(before);
    return this.#forwardConnection(request);
  }

  async #forwardRequest({ name, args }: RespRequest): Promise<void> {
    const { socket, reply, onReply } = this.#deps;
    try {
      const bytes = await this.#relay.ask(socket, encodeRequest([name, ...args]));
      const before = reply.length;
      reply.raw(bytes);
      onReply(before);
    } catch (error) {
      this.#replyWithError(error);
    }
  }

  /**
   * Forwards this request and all further input to the leader. The promise resolves only if
   * forwarding failed, after the error has been written as the reply.
   */
  async #forwardConnection({ name, spec, args }: RespRequest): Promise<void> {
    const { client, socket, served, parser, allowance, isClosed } = this.#deps;
    this.ownsConnection = true;
    try {
      const connection = await this.#relay.connect(socket);
      if (isClosed()) {
        connection.destroy();
        return;
      }
      const input = Buffer.concat([encodeRequest([name, ...args]), parser.takeRest()]);
      allowance.forward(connection, input);
      served.pipeTo(connection, client.server.clock);
    } catch (error) {
      this.ownsConnection = false;
      this.#replyWithError(error);
      // Disconnect if a MULTI, BEGIN or WATCH could not be forwarded. Otherwise the rest of the
      // transaction could reach the leader without it.
      if (client.server.isClosing || spec?.group === "transactions")
        client.connection.closeAfterReplies();
      return;
    }
    // Never resolve, so that this connection runs no more commands.
    await new Promise(() => {});
  }

  #replyWithError(error: unknown): void {
    const { reply, onReply } = this.#deps;
    const before = reply.length;
    reply.error(errorReplyText(error));
    onReply(before);
  }
}
